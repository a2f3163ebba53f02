# SPDX-License-Identifier: GPL-2.0-or-later
"""Generates corosync.conf files for the lab host n1: plausible ones, and ones with the mistakes that people make.

The keys come from corosync.conf(5) and votequorum(5), and not from the product's tables, which they test.
"""

HOSTS = """\
127.0.0.1 localhost
10.77.0.1 n1-hb n1-alias
10.77.0.2 n2 n2-hb
10.77.0.3 n3.example.org n3
10.77.0.9 both
fd00::9 both
fd00::2 n2-v6
"""
NUMBERS = ("0", "1", "2", "7", "8", "13", "14", "29", "30", "49", "100", "101", "125", "126", "255", "256", "5000",
           "65535", "65536", "2147483648", "4294967295", "4294967296", "18446744073709551616", "-1", "-0", "+2", "002",
           "", "3s", "1.0", "0x10", "1 000", "1_0", "٣", "yes", '"1"', "1;", "1 # why")  # fmt: skip
WORDS = ("on", "off", "yes", "no", "On", "YES", "true", "1", "", "none", "on # why")
ADDRESSES = ("10.77.0.1", "10.77.0.0", "10.77.0.7", "10.77.7", "10.77.0.256", "10.77.0.1/24", "fd00::7", "[fd00::7]",
             "fe80::1%lo", "n2", "N2", "n2-v6", "both", "nowhere", "", "239.1.2.3", "ff15::1",
             "10.77.0.8 # why")  # fmt: skip
PRIORITIES = ("emerg", "alert", "crit", "err", "error", "warning", "warn", "notice", "INFO", "debug", "trace", "3", "")
FACILITIES = ("auth", "authpriv", "cron", "daemon", "ftp", "kern", "lpr", "mail", "news", "syslog", "user", "uucp",
              "local0", "local7", "local8", "DAEMON", "security", "mark", "")  # fmt: skip
PATHS = ("/var/log/corosync/x.log", "/var/log/nowhere/x.log", "/var/log", "/etc/corosync/authkey",
         "/etc/corosync/short", "/var/lib/corosync", "")  # fmt: skip
ACCOUNTS = ("root", "0", "4242", "-1", "4294967295", "nobody-has-this-name", "", "root # why")


def each(keys, values):
    return dict.fromkeys(keys.split(), values)


LOGGER = {
    **each("to_stderr to_syslog to_logfile to_file", WORDS), "debug": (*WORDS, "trace"),
    "logfile": tuple(path for path in PATHS if not path.startswith("/etc")),
    **each("syslog_priority syslog_level logfile_priority", PRIORITIES), "syslog_facility": FACILITIES,
}  # fmt: skip
KEYS = {
    "totem": {
        **each("""version nodeid threads netmtu config_version token token_coefficient token_retransmit token_warning
               hold token_retransmits_before_loss_const join send_join consensus merge downcheck fail_recv_const
               seqno_unchanged_const heartbeat_failures_allowed max_network_delay window_size max_messages
               miss_count_const knet_pmtud_interval knet_mtu knet_compression_threshold knet_compression_level
               rrp_problem_count_threshold rrp_token_expired_timeout no_such_key""", NUMBERS),
        **each("secauth clear_node_high_bit block_unlisted_ips cancel_token_hold_on_retransmit rrp_mode", WORDS),
        "cluster_name": ("a b", "", "a#b", "a # b", "a:b", "a}b", "a{b", "wéb", "x" * 300),
        "transport": ("knet", "udp", "udpu", "UDPU", "iba", "", "udpu # why"),
        "link_mode": ("passive", "active", "rr", "none", ""),
        "ip_version": ("ipv4", "ipv6", "ipv4-6", "ipv6-4", "4", ""),
        "ip_dscp": ("ef", "af41", "cs8", "46", "64", "0x2e", "077", "08", ""),
        "crypto_model": ("nss", "openssl", "none", ""),
        "crypto_cipher": ("none", "aes128", "aes192", "aes256", "3des", "AES256"),
        "crypto_hash": ("none", "md5", "sha1", "sha256", "sha384", "sha512", "sha3", ""),
        "knet_compression_model": ("none", "zlib", "lz4", "lz4hc", "lzo2", "lzma", "bzip2", "zstd", "gzip", ""),
        "keyfile": PATHS, "key": ("k" * 126, "k" * 127),
    },
    "totem/interface": {
        **each("""linknumber ringnumber mcastport ttl knet_link_priority knet_ping_interval knet_ping_timeout
               knet_ping_precision""", NUMBERS),
        "knet_pong_count": ("0", "1", "5", "x", "-1"), **each("bindnetaddr mcastaddr", ADDRESSES), "broadcast": WORDS,
        "knet_transport": ("udp", "sctp", "tcp", ""),
    },
    "totem/interface/member": each("memberaddr address", ("10.77.0.1", "nowhere")),
    "nodelist/node": {
        **each("nodeid quorum_votes", NUMBERS), **each("ring0_addr ring1_addr ring7_addr ring8_addr", ADDRESSES),
        "name": ("n1", "N1", "n1.example.org", "n1-alias", "other", "a b", "", "n9 # why", "10.77.0.1"),
    },
    "quorum": each("""expected_votes votes two_node wait_for_all last_man_standing last_man_standing_window
        auto_tie_breaker auto_tie_breaker_node allow_downscale expected_votes_tracking leaving_timeout""", NUMBERS),
    "quorum/device": {**each("votes timeout sync_timeout master_wins", NUMBERS), "model": ("net", "")},
    "quorum/device/net": each("host port tls algorithm", ("nowhere", "")),
    "logging": {**LOGGER, **each("fileline function_name blackbox timestamp", (*WORDS, "hires"))},
    "logging/logger_subsys": {**LOGGER, "subsys": ("TOTEM", "mine", "a b", "a.b", "", "x" * 63, "x" * 64)},
    "logging/logging_daemon": {**each("name", ("corosync", "other", "a b")), "subsys": ("CPG",), "debug": WORDS},
    "system": {
        **each("sched_rr move_to_root_cgroup allow_knet_handle_fallback priority", (*WORDS, "auto")),
        "qb_ipc_type": ("native", "shm", "socket", "pipe"), "state_dir": PATHS,
    },
    "resources": each("watchdog_timeout watchdog_device", NUMBERS),
    "resources/system/memory_used": each("poll_period max", ("1", "-1", "x")),
    "pload": each("count", ("1", "x")),
    "nozzle": each("name ipaddr ipprefix", ("x", "")),
    "uidgid": each("uid gid user", ACCOUNTS),
    "": each("compatibility ab totem.token totem.transport totem.version", ("udpu", "2", "x")),
}  # fmt: skip
NEEDED = {"logging/logger_subsys": "subsys: QUORUM", "logging/logging_daemon": "name: corosync"}


def section(name, *lines):
    return [f"{name} {{", *(f"    {line}" for line in lines), "}"]


def plausible(rng):
    """Return the lines of a file that corosync usually takes."""
    transport = rng.choice(("knet", "knet", "udpu", "udp"))
    links = rng.choice((1, 2)) if transport == "knet" else 1
    is_named, has_ids = links > 1 or rng.random() < 0.6, transport == "knet" or rng.random() < 0.5
    address = rng.choice(("10.77.0.{}", "10.77.0.{}", "n{}-hb"))
    nodes = []
    for number in rng.sample(range(1, 3), 2) + [3] * (address[0] != "n") * rng.randrange(2):
        lines = [f"ring0_addr: {address.format(number)}", *[f"ring1_addr: 10.78.0.{number}"] * (links > 1)]
        nodes += section("node", *lines, *[f"name: n{number}"] * is_named, *[f"nodeid: {number}"] * has_ids)
    crypto = ["crypto_cipher: aes256", "crypto_hash: sha256"] * (transport == "knet") * rng.randrange(2)
    return [
        "# A comment.",
        *section("totem", "version: 2", "cluster_name: web", f"transport: {transport}", *crypto),
        *section("nodelist", *nodes),
        *section("quorum", "provider: corosync_votequorum"),
        *section("logging", "to_syslog: no"),
    ]


def with_setting(rng, lines, place, key, value):
    """Return the lines with one more setting: in a section that is there, at its start or end, or in a new one."""
    names, new = place.split("/") if place else [], [f"{key}: {value}"]
    found = [at for at, line in enumerate(lines) if names and line.strip() == f"{names[-1]} {{"]
    while names and not (found and rng.random() < 0.9):
        name = names.pop()
        new = section(name, *new, *filter(None, [NEEDED.get("/".join([*names, name]))]))
        found = [at for at, line in enumerate(lines) if names and line.strip() == f"{names[-1]} {{"]
    if not names:
        return [*lines, *new]
    start = rng.choice(found)
    closing = lines[start].removesuffix(f"{names[-1]} {{") + "}"
    at = lines.index(closing, start) if closing in lines[start:] and rng.random() < 0.8 else start + 1
    return [*lines[:at], *new, *lines[at:]]


LINE_EDITS = (
    lambda line: [],
    lambda line: [],
    lambda line: [line, line],
    lambda line: ["#" + line],
    *((lambda line, tail=tail: [line + tail]) for tail in (" # why", " # see: x", "#", " \t", ";", "\r", "\xa0", " }")),
    *((lambda line, head=head: [head + line]) for head in ("\t", "\ufeff", "\xa0", "\udca0", "\f", "// ", "\0")),
    *((lambda line, old=old, new=new: [line.replace(old, new, 1)])
      for old, new in ((" {", "{"), (" {", ": {"), (" {", " : {"), (" {", "\n{"), (" {", " {}"), (": ", ":"),
                       (": ", " :\t"), (": ", " "), (": ", " = "), (": ", ":: "), ("_", " "), ("_", "-"), ("}", "}}"))),
    *((lambda line, size=size: [line.ljust(size)]) for size in (509, 510, 511)),
    *((lambda line, more=more: [line, more])
      for more in ("", "  # { not: read }", "# caf\udce9", "#" + "é" * 254, "#" + "é" * 255, ": x", "x y {\n}",
                   "x y {\nkey: 1\n}", "k" * 236 + ": 1", "k" * 254 + ": 1", "k" * 255 + ": 1", "abc: x\0y")),
    lambda line: [line.upper()],
    lambda line: [line.title()],
)  # fmt: skip
FILE_EDITS = (
    lambda data: data.replace(b"\n", b"\r\n"),
    lambda data: data.replace(b"\n", b"\r"),
    lambda data: data.rstrip(),
    lambda data: b"\xef\xbb\xbf" + data,
    lambda data: data.decode("latin-1").encode("utf-16"),
    lambda data: data + bytes(600),
    lambda data: data + data,
    lambda data: data[: len(data) // 2],
)


def saved(lines):
    return "".join(f"{line}\n" for line in lines).encode(errors="surrogateescape")


def edited(rng, lines):
    at = rng.randrange(len(lines))
    return [*lines[:at], *rng.choice(LINE_EDITS)(lines[at]), *lines[at + 1 :]]


def random_files(rng):
    """Return the content of corosync.conf, and that of a file in uidgid.d."""
    lines, uidgid = plausible(rng), []
    for _ in range(rng.choice((0, 1, 1, 2, 3))):
        place = rng.choice([*KEYS, *["totem", "totem/interface", "nodelist/node"] * 4])
        key = rng.choice(list(KEYS[place]))
        lines = with_setting(rng, lines, place, key, rng.choice(KEYS[place][key]))
    for _ in range(rng.choice((0, 0, 1, 1, 2))):
        lines = edited(rng, lines)
    if rng.random() < 0.1:
        uidgid = section("uidgid", f"{rng.choice(('uid', 'gid'))}: {rng.choice(ACCOUNTS)}")
        uidgid = edited(rng, uidgid) if rng.random() < 0.5 else uidgid
    return rng.choice(FILE_EDITS)(saved(lines)) if rng.random() < 0.1 else saved(lines), saved(uidgid)


def files_for_every_key(rng, values_per_key):
    """Yield plausible files with one more setting each, so that no other mistake hides the verdict on it."""
    for place, keys in KEYS.items():
        for key, values in keys.items():
            for value in rng.sample(values, min(values_per_key, len(values))):
                yield saved(with_setting(rng, plausible(rng), place, key, value)), b""
