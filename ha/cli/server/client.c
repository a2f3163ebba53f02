/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The client of toolsd: passes a command to the node's toolsd, if one runs, and waits for the exit code.
 *
 * It is the interpreter of the served commands, whose first line is `#!.../toolsd-client .../python`. If toolsd is
 * absent, slow or refuses the call, this program executes Python to run the command as usual.
 *
 * It is written in C because Python takes longer to start than most of these commands take to run.
 *
 * Source: execve(2), interpreter scripts; unix(7), SCM_RIGHTS. The request format: ha/toolsd/request.py.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#ifndef VERSION
#error "VERSION is that of the package: see init/quick-commands"
#endif

enum { PYTHON = 1, SCRIPT = 2, ARGUMENTS = 3 }; /* indexes into argv, which follow from the script's first line */
enum { NOT_DONE = -1, KILLED = 128 + SIGKILL };

static const struct timeval ANSWER = {.tv_usec = 250000}; /* beyond this, running Python directly is faster */
static const struct timeval FOR_EVER = {0};

static volatile sig_atomic_t worker; /* the pid of the forked process that runs the command */

/* Forward Ctrl-C to the forked process. It also exits by itself when this process does. */
static void interrupt(int sort)
{
    int before = errno;
    kill(worker, sort);
    errno = before;
}

/* Return the request, and its length in `size`. Return NULL if out of memory. */
static char *request(const char *command, int count, char **arguments, size_t *size)
{
    char *data = NULL;
    FILE *out = open_memstream(&data, size);
    if (!out)
        return NULL;
    fprintf(out, "size%s%c%s%c%d", VERSION, 0, command, 0, count); /* "size" is overwritten below */
    for (int i = 0; i < count; i++)
        fprintf(out, "%c%s", 0, arguments[i]);
    for (char **pair = environ; *pair; pair++)
        fprintf(out, "%c%s", 0, *pair);
    if (fclose(out) != 0) {
        free(data);
        return NULL;
    }
    uint32_t rest = htonl(*size - sizeof rest);
    memcpy(data, &rest, sizeof rest);
    return data;
}

/* Send all bytes. Return nonzero on success. */
static int send_all(int connection, const char *data, size_t size)
{
    ssize_t sent = 1;
    while (size > 0 && (sent = send(connection, data, size, MSG_NOSIGNAL)) > 0) {
        data += sent;
        size -= sent;
    }
    return sent > 0;
}

/* Send GO together with this process's standard streams. Return nonzero on success. */
static int send_go(int connection)
{
    int streams[] = {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO};
    union {
        char bytes[CMSG_SPACE(sizeof streams)];
        struct cmsghdr aligned;
    } control = {{0}};
    struct iovec part = {"!", 1};
    struct msghdr message = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = control.bytes, .msg_controllen = sizeof control.bytes};
    struct cmsghdr *rights = CMSG_FIRSTHDR(&message);
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    rights->cmsg_len = CMSG_LEN(sizeof streams);
    memcpy(CMSG_DATA(rights), streams, sizeof streams);
    return sendmsg(connection, &message, MSG_NOSIGNAL) == 1;
}

/* Return a connection to this node's toolsd, or -1. */
static int dial(void)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const char *root = getenv("HA_ROOT");
    int length = snprintf(address.sun_path, sizeof address.sun_path, "%s/run/heartbeat/toolsd.sock", root ? root : "");
    if (length < 0 || (size_t)length >= sizeof address.sun_path)
        return -1;
    int connection = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (connection < 0)
        return -1;
    setsockopt(connection, SOL_SOCKET, SO_SNDTIMEO, &ANSWER, sizeof ANSWER);
    setsockopt(connection, SOL_SOCKET, SO_RCVTIMEO, &ANSWER, sizeof ANSWER);
    if (connect(connection, (struct sockaddr *)&address, sizeof address) == 0)
        return connection;
    close(connection);
    return -1;
}

/* Hand the command over and return its exit code, or NOT_DONE if GO was not sent. After GO there is no fallback.
 *
 * The streams are sent only after the fork has answered. Queued at a frozen toolsd they would stay open, and the
 * reader of this command's output would never see its end. */
static int await_work(int connection)
{
    uint32_t number;
    if (recv(connection, &number, sizeof number, MSG_WAITALL) != sizeof number)
        return NOT_DONE;
    worker = ntohl(number);
    struct sigaction before, forward = {.sa_handler = interrupt, .sa_flags = SA_RESTART};
    sigset_t ctrl_c, mask;
    sigemptyset(&ctrl_c);
    sigaddset(&ctrl_c, SIGINT);
    sigprocmask(SIG_BLOCK, &ctrl_c, &mask); /* so that a Ctrl-C during the handover is forwarded too */
    int begun = send_go(connection);
    sigaction(SIGINT, NULL, &before);
    if (begun && before.sa_handler != SIG_IGN)
        sigaction(SIGINT, &forward, NULL);
    sigprocmask(SIG_SETMASK, &mask, NULL);
    if (!begun)
        return NOT_DONE;
    setsockopt(connection, SOL_SOCKET, SO_RCVTIMEO, &FOR_EVER, sizeof FOR_EVER);
    unsigned char code;
    ssize_t received = recv(connection, &code, 1, 0);
    sigaction(SIGINT, &before, NULL); /* once the connection is closed, that process may serve another caller */
    if (received == 1)
        return code;
    fputs("the process that did the work was killed\n", stderr);
    return KILLED;
}

static int served(int count, char **arguments)
{
    const char *wish = getenv("HA_TOOLSD");
    if (wish && strcmp(wish, "off") == 0)
        return NOT_DONE;
    for (int stream = STDIN_FILENO; stream <= STDERR_FILENO; stream++)
        if (fcntl(stream, F_GETFD) < 0)
            return NOT_DONE; /* the connection would take this closed stream's place, and receive its output */
    int connection = dial();
    if (connection < 0)
        return NOT_DONE;
    const char *slash = strrchr(arguments[SCRIPT], '/');
    const char *command = slash ? slash + 1 : arguments[SCRIPT];
    size_t size;
    char *data = request(command, count - ARGUMENTS, arguments + ARGUMENTS, &size);
    int code = data && send_all(connection, data, size) ? await_work(connection) : NOT_DONE;
    free(data);
    close(connection);
    return code;
}

int main(int count, char **arguments)
{
    if (count < ARGUMENTS) {
        fputs("toolsd-client is the interpreter of other commands: it is not called by hand\n", stderr);
        return 64; /* EX_USAGE */
    }
    int code = served(count, arguments);
    if (code != NOT_DONE)
        return code;
    execv(arguments[PYTHON], arguments + PYTHON);
    fprintf(stderr, "%s: %s\n", arguments[PYTHON], strerror(errno));
    return 127;
}
