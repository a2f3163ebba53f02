# SPDX-License-Identifier: GPL-2.0-or-later
"""Programs in a guest that use an NFS export through the kernel's client, and report what they see.

The writer holds an open file and a lock on it, and keeps writing. A rival keeps asking for that lock. They are written
in Perl, which every Debian has, and which starts far sooner under emulation than Python.
"""

from __future__ import annotations

from tests.real.support.guest import group

GUEST = "client"
FILE = "records"
RECORD_BYTES = 4096
"""A whole page, so that the client never sends an earlier record again, which would hide its loss."""
PAUSE_S = 2
"""A longer time between two results is reported."""

COMMON = rf"""
use strict; use Fcntl qw(:DEFAULT :flock); use IO::Handle; use IO::Socket::INET;
sub now {{ open my $uptime, '<', '/proc/uptime'; (split ' ', <$uptime>)[0] }}
sub rest {{ select undef, undef, undef, shift }}
sub append {{ open my $file, '>>', "/run/$_[0]"; print $file "$_[1]\n" }}
$SIG{{__DIE__}} = sub {{ append 'errors', "$0: @_" unless $^S }};
my ($count, $last) = (0, now);
sub succeeded {{
    my ($name, $now) = (shift, now);
    append 'pauses', sprintf '%s: %.1f s, until %.1f', $name, $now - $last, $now if $now - $last > {PAUSE_S};
    $last = $now;
    append $name, ++$count;
}}
"""
WRITER = rf"""
sysopen my $file, '/mnt/{FILE}', O_WRONLY | O_CREAT | O_EXCL or die "open: $!";
flock $file, LOCK_EX | LOCK_NB or die "lock: $!";
until (-e '/run/finish') {{
    syswrite($file, sprintf "%-{RECORD_BYTES - 1}d\n", $count + 1) == {RECORD_BYTES} or die "write: $!";
    $file->sync or die "fsync: $!";
    succeeded 'written';
    rest 0.25;
}}
close $file or die "close: $!";
"""
RIVAL = rf"""
while (1) {{
    sysopen my $file, '/media/{FILE}', O_WRONLY or die "open: $!";
    if (flock $file, LOCK_EX | LOCK_NB) {{ -e '/run/finish' ? exit : die 'got the lock' }}
    $!{{EWOULDBLOCK}} or die "lock: $!";
    succeeded 'refused';
    close $file;
    rest 0.5;
}}
"""
PROBE = r"""
until (-e '/run/finish') {
    succeeded 'connected' if IO::Socket::INET->new(PeerAddr => "$ARGV[0]:2049", Timeout => 0.5);
    rest 0.5;
}
"""
"""Shows when the server is back, so that the others' pauses can be compared with that."""
VERIFY = f'awk \'$1 != NR {{ print "record " NR " is lost"; exit 1 }} END {{ print NR }}\' /srv/nfs/share/{FILE}'


class Client:
    """Starts the programs, once the export is mounted on /mnt."""

    def __init__(self, guests: group.Group, address: str) -> None:
        self._guests = guests
        # With another minor version, the server takes the second mount for another client.
        self._run(f"mount -t nfs -o vers=4.1,hard,nosharecache {address}:/srv/nfs/share /media")
        self._run("cd /run; touch errors pauses written refused")
        self._writer = self._start("writer", WRITER)
        self._await_more("written")
        self._rival = self._start("rival", RIVAL)
        self._start("probe", PROBE, address)
        self.carries_on("the start")

    def carries_on(self, event: str) -> None:
        """Wait for new writes and new refusals of the rival. Raises AssertionError if either has had an error."""
        self._await_more("written")
        self._await_more("refused")
        print(f"pauses around {event}, by the client's clock:\n{self._run('cat /run/pauses; : >/run/pauses')}")

    def written(self) -> int:
        """Return the number of acknowledged records."""
        return int(self._run("wc -l </run/written"))

    def assert_nothing_lost(self, server: str) -> None:
        """Assert that the server's own file system has each record that was acknowledged."""
        acknowledged = self.written()
        assert int(self._guests.run(server, VERIFY)) >= acknowledged

    def finish(self) -> None:
        """End the writer. The rival then gets the lock, which shows that only the writer was in its way."""
        self._run("touch /run/finish")
        for program in (self._writer, self._rival):
            self._guests.finish(GUEST, program)

    def _start(self, name: str, source: str, argument: str = "") -> int:
        self._run(f"cat >/run/{name}.pl <<'END'\n{COMMON}{source}END")
        return self._guests.start(GUEST, f"perl /run/{name}.pl {argument}")

    def _await_more(self, results: str) -> None:
        count = f"$(wc -l </run/{results})"
        wait = f"goal=$(({count} + 3)); until [ {count} -ge $goal ] || [ -s /run/errors ]; do sleep 1; done"
        assert self._run(f"{wait}; cat /run/errors") == ""

    def _run(self, command: str) -> str:
        return self._guests.run(GUEST, command)
