/* Tests addresses and URLs in every form that settings, headers and targets may have, and that
 * strict and lenient readings differ only where they should. */
#include "base/endpoint.h"

#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static void expect(const char *text, const char *host, uint16_t port)
{
    struct endpoint endpoint;
    struct error error = {0};
    assert_int_equal(endpoint_parse(text, &endpoint, &error), 0);
    assert_string_equal(endpoint.host, host);
    assert_int_equal(endpoint.port, port);
}

static void test_host_and_port(void **state)
{
    (void)state;
    expect("127.0.0.1:4001", "127.0.0.1", 4001);
    expect("[::1]:4001", "::1", 4001);
    expect("[fe80::1%lo]:1", "fe80::1%lo", 1);
    expect("postoffice-0.postoffice:65535", "postoffice-0.postoffice", 65535);
    expect("h:0", "h", 0);
}

static void test_malformed_addresses(void **state)
{
    (void)state;
    static const char *const texts[] = {"",         "4001",    "host",    "host:",     ":4001",
                                        "h:65536",  "h:99999", "h:x",     "h:-1",      "h:+1",
                                        "h:000001", "::1:80",  "[]:80",   "[::1]",     "h:1 ",
                                        "[::1]80",  "h::1",    "[::1:80", "[::1]x:80", "[[]:80"};
    char host[400];
    struct endpoint endpoint;
    struct error error;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        error = (struct error){0};
        if (endpoint_parse(texts[i], &endpoint, &error) != ERR_INVALID)
            fail_msg("%s", texts[i]);
        assert_non_null(strstr(error.text, "HOST:PORT"));
    }
    memset(host, 'a', sizeof host);
    memcpy(host + 300, ":1", 3);
    assert_int_equal(endpoint_parse(host, &endpoint, &error), ERR_INVALID);
}

/* ---- Trust ---- */

static bool is_trusted(struct slice header)
{
    struct endpoint endpoint;
    return endpoint_of_header(header, 80, &endpoint) && endpoint_is_loopback(&endpoint);
}

static void test_only_plain_loopback_is_trusted(void **state)
{
    static const char *const here[] = {
        "localhost:80", "LOCALHOST",         "127.0.0.1:1",        "127.255.0.9", "[::1]",
        "[::1]:80",     "[0:0:0:0:0:0:0:1]", "[::ffff:127.0.0.1]", "localhost:",
    };
    static const char *const elsewhere[] = {
        "",
        ":80",
        "127.evil.example:80",
        "127.1",
        "0x7f.0.0.1",
        "2130706433",
        "localhost.",
        "a.localhost:1",
        "[::1].evil",
        "[::1",
        "[::2]:1",
        "0.0.0.0:1",
        "::1",
        "127.0.0.1.evil:1",
        "localhost:1.evil",
        "128.0.0.1",
        "127.0.0.1234567890",
    };
    (void)state;
    for (size_t i = 0; i < sizeof here / sizeof *here; i++)
        if (!is_trusted(slice_text(here[i])))
            fail_msg("%s", here[i]);
    for (size_t i = 0; i < sizeof elsewhere / sizeof *elsewhere; i++)
        if (is_trusted(slice_text(elsewhere[i])))
            fail_msg("%s", elsewhere[i]);
    assert_false(is_trusted(slice_of("localhost\0.evil", 15)));
}

/* ---- Refusal ---- */

static void expect_url(const char *url, const char *host, uint16_t port)
{
    struct endpoint endpoint;
    if (!endpoint_of_url(slice_text(url), &endpoint))
        fail_msg("%s", url);
    assert_string_equal(endpoint.host, host);
    assert_int_equal(endpoint.port, port);
}

static void test_urls(void **state)
{
    struct endpoint endpoint;
    (void)state;
    expect_url("http://h", "h", 80);
    expect_url("HTTPS://H.example?x=:1", "H.example", 443);
    expect_url("http://[::1]:8080/a:1", "::1", 8080);
    expect_url("http://h:/", "h", 80);
    expect_url("http://h:80x/", "h", 80);
    /* What is in front of the last @ names no host. */
    expect_url("http://example.org@127.0.0.1:81/", "127.0.0.1", 81);
    expect_url("http://a:1@b@127.0.0.1#@c", "127.0.0.1", 80);
    assert_false(endpoint_of_url(slice_text("h:80"), &endpoint));
    assert_false(endpoint_of_url(slice_text("http:///x"), &endpoint));
    assert_false(endpoint_of_url(slice_text("ftp://h"), &endpoint));
}

static bool find_address(const char *host, char text[IP_ADDRESS_TEXT])
{
    struct endpoint endpoint = {.port = 1};
    struct ip_address address;
    memcpy(endpoint.host, host, strlen(host) + 1);
    if (!endpoint_address(&endpoint, &address))
        return false;
    ip_address_format(&address, text);
    return true;
}

static void test_addresses_in_every_notation(void **state)
{
    static const char *const all[][2] = {
        {"127.1", "127.0.0.1"},
        {"0x7f.0.0.1", "127.0.0.1"},
        {"017700000001", "127.0.0.1"},
        {"2130706433", "127.0.0.1"},
        {"localhost", "127.0.0.1"},
        {"a.LOCALHOST.", "127.0.0.1"},
        {"169.254.169.254.", "169.254.169.254"},
        {"::ffff:10.1.2.3", "10.1.2.3"},
        {"fe80::1", "fe80::1"},
        {"0", "0.0.0.0"},
    };
    static const char *const names[] = {
        "h", "notlocalhost", "localhost.example", "1.2.3.4.5", ".localhost", "127.0.0.1 ", "",
    };
    char text[IP_ADDRESS_TEXT];
    (void)state;
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (!find_address(all[i][0], text))
            fail_msg("%s", all[i][0]);
        assert_string_equal(text, all[i][1]);
    }
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (find_address(names[i], text))
            fail_msg("%s is %s", names[i], text);
}

/* ---- Sockets ---- */

static struct ip_address address_of(const char *text)
{
    struct endpoint endpoint;
    struct sockaddr_storage socket;
    struct ip_address address;
    uint16_t port;
    struct error error;
    assert_int_equal(endpoint_parse(text, &endpoint, &error), 0);
    assert_true(endpoint_socket(&endpoint, &socket));
    assert_true(ip_address_of_socket((struct sockaddr *)&socket, &address, &port));
    assert_int_equal(port, endpoint.port);
    return address;
}

static void test_loopback_and_wildcards(void **state)
{
    static const char *const loopback[] = {"127.0.0.1:1", "127.255.3.4:1", "[::1]:1",
                                           "[::ffff:127.0.0.1]:1"};
    static const char *const wildcards[] = {"0.0.0.0:1", "[::]:1", "0:1", "[0::0]:1",
                                            "[::ffff:0.0.0.0]:1"};
    static const char *const others[] = {"128.0.0.1:1", "[::ffff:10.0.0.1]:1", "[fe80::1]:1",
                                         "[::127.0.0.1]:1"};
    struct ip_address address;
    (void)state;
    for (size_t i = 0; i < sizeof loopback / sizeof *loopback; i++) {
        address = address_of(loopback[i]);
        assert_true(ip_address_is_loopback(&address));
        assert_false(ip_address_is_wildcard(&address));
    }
    for (size_t i = 0; i < sizeof wildcards / sizeof *wildcards; i++) {
        address = address_of(wildcards[i]);
        assert_true(ip_address_is_wildcard(&address));
        assert_false(ip_address_is_loopback(&address));
    }
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        address = address_of(others[i]);
        assert_false(ip_address_is_loopback(&address));
        assert_false(ip_address_is_wildcard(&address));
    }
}

static void test_names_have_no_socket(void **state)
{
    struct endpoint endpoint;
    struct sockaddr_storage socket = {0};
    struct ip_address address;
    (void)state;
    assert_int_equal(endpoint_parse("localhost:1", &endpoint, NULL), 0);
    assert_false(endpoint_socket(&endpoint, &socket));
    assert_false(ip_address_of_socket((struct sockaddr *)&socket, &address, NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_host_and_port),
        cmocka_unit_test(test_malformed_addresses),
        cmocka_unit_test(test_only_plain_loopback_is_trusted),
        cmocka_unit_test(test_urls),
        cmocka_unit_test(test_addresses_in_every_notation),
        cmocka_unit_test(test_loopback_and_wildcards),
        cmocka_unit_test(test_names_have_no_socket),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
