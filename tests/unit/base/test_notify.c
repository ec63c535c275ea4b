/* Tests what the service manager is told, with a socket of the test in its place. */
#include "base/notify.h"
#include "tests/temporary.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

/* Returns a socket of this name; an '@' at its beginning stands for a NUL. */
static int listen_at(const char *name)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t length = strlen(name);
    assert_in_range(length, 1, sizeof address.sun_path - 1);
    memcpy(address.sun_path, name, length);
    if (name[0] == '@')
        address.sun_path[0] = '\0';
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (const struct sockaddr *)&address,
                          (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length)),
                     0);
    return fd;
}

static void expect(int fd, const char *text)
{
    char got[64] = {0};
    assert_int_equal(recv(fd, got, sizeof got - 1, 0), strlen(text));
    assert_string_equal(got, text);
}

static void tell_both(const char *name)
{
    int fd = listen_at(name);
    setenv("NOTIFY_SOCKET", name, 1);
    notify(NOTIFY_READY);
    notify(NOTIFY_STOPPING);
    expect(fd, "READY=1");
    expect(fd, "STOPPING=1");
    /* For a process that begins anew. */
    assert_string_equal(getenv("NOTIFY_SOCKET"), name);
    close(fd);
}

static void test_a_socket_with_a_path(void **state)
{
    (void)state;
    char directory[64];
    char path[sizeof directory + 8];
    assert_true(temporary_directory(directory, sizeof directory));
    snprintf(path, sizeof path, "%s/notify", directory);
    tell_both(path);
    unlink(path);
    rmdir(directory);
}

static void test_an_abstract_socket(void **state)
{
    (void)state;
    char name[64];
    snprintf(name, sizeof name, "@postoffice-test-%d", (int)getpid());
    tell_both(name);
}

/* A node must not fail for this: nobody may listen, or all of it may be wrong. */
static void test_nobody_to_tell(void **state)
{
    (void)state;
    static const char *const names[] = {"", "@", "/nowhere/notify", "vsock:2:1"};
    char long_name[200];
    memset(long_name, '/', sizeof long_name - 1);
    long_name[sizeof long_name - 1] = '\0';
    unsetenv("NOTIFY_SOCKET");
    notify(NOTIFY_READY);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        setenv("NOTIFY_SOCKET", names[i], 1);
        notify(NOTIFY_READY);
    }
    setenv("NOTIFY_SOCKET", long_name, 1);
    notify(NOTIFY_READY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_socket_with_a_path),
        cmocka_unit_test(test_an_abstract_socket),
        cmocka_unit_test(test_nobody_to_tell),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
