/* Tokens: their text, their file, and the book that finds them. */
#include "base/codec.h"
#include "src/access/token_book.h"
#include "src/access/token_text.h"
#include "tests/temporary.h"

#include <assert.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define HEX64 "2c26b46b68ffc68ff99b453c1d30413413422d706483bfa0f98a5e886266e7ae"
#define LINE(start) start " sha256:" HEX64 "\n"

/* ---- Text ---- */

static void test_a_token_is_random_and_plain(void **state)
{
    (void)state;
    char a[TOKEN_TEXT_SIZE];
    char b[TOKEN_TEXT_SIZE];
    assert_int_equal(token_text_make(a, NULL), 0);
    assert_int_equal(token_text_make(b, NULL), 0);
    assert_int_equal(strlen(a), TOKEN_TEXT_LENGTH);
    assert_int_equal(strspn(a, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrst"
                               "uvwxyz0123456789-_"),
                     TOKEN_TEXT_LENGTH);
    assert_memory_equal(a, "po_", 3);
    assert_string_not_equal(a, b);
}

/* The digest of "foo", as every sha256sum gives it. */
static void test_the_digest_is_sha256(void **state)
{
    (void)state;
    static const uint8_t first[] = {0x2c, 0x26, 0xb4, 0x6b};
    uint8_t digest[TOKEN_DIGEST_SIZE];
    uint8_t other[TOKEN_DIGEST_SIZE];
    token_text_digest(slice_text("foo"), digest);
    assert_memory_equal(digest, first, sizeof first);
    token_text_digest(slice_text("fop"), other);
    assert_true(token_digest_equal(digest, digest));
    assert_false(token_digest_equal(digest, other));
}

/* ---- The file ---- */

static void test_lines_become_tokens(void **state)
{
    (void)state;
    struct token_list list;
    assert_int_equal(token_file_parse(slice_text("# who may\n\n" LINE("app publish a,b.c")
                                                     LINE("  boss\tadmin  *") "\t \r\n"),
                                      &list, NULL),
                     0);
    assert_int_equal(list.count, 2);
    assert_true(slice_is(list.tokens[0].name, "app"));
    assert_int_equal(list.tokens[0].role, ROLE_PUBLISH);
    assert_true(text_list_has(list.tokens[0].topics, slice_text("b.c")));
    assert_false(text_list_has(list.tokens[0].topics, slice_text("b")));
    assert_int_equal(list.tokens[1].role, ROLE_ADMIN);
    assert_int_equal(list.tokens[1].topics.length, 0);
    assert_int_equal(list.tokens[1].digest[31], 0xae);
    token_list_close(&list);
    assert_int_equal(token_file_parse(slice_of(NULL, 0), &list, NULL), 0);
    assert_int_equal(list.count, 0);
    token_list_close(&list);
}

static void test_a_bad_line_is_named(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        const char *words;
    } bad[] = {
        {LINE("a admin *") "x\n", "line 2: four fields are expected"},
        {LINE("a admin * more"), "line 1: four fields"},
        {LINE("a boss *"), "line 1: the role is not publish"},
        {LINE("a! read *"), "line 1: name is not"},
        {LINE("anonymous read *"), "line 1: name is reserved"},
        {LINE("a read x,,y"), "line 1: topics is not a comma list"},
        {LINE("a read *,x"), "line 1: topics is not"},
        {LINE("a admin x"), "line 1: topics cannot limit an admin"},
        {"a read * sha256:12\n", "line 1: the fourth field is not sha256:"},
        {"a read * md5:" HEX64 "\n", "line 1: the fourth field"},
        {"\n" LINE("a read *") LINE("a admin *"), "line 3: an earlier line has"},
    };
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct token_list list;
        struct error error;
        assert_int_equal(token_file_parse(slice_text(bad[i].text), &list, &error), ERR_INVALID);
        if (strstr(error.text, bad[i].words) != error.text)
            fail_msg("'%s' instead of '%s'", error.text, bad[i].words);
    }
}

static char folder[] = "/tmp/postoffice-tokens-XXXXXX";
static char path[64];

static struct token token_of(const char *name, enum role role)
{
    struct token token = {.name = slice_text(name), .role = role};
    token_text_digest(slice_text(name), token.digest);
    return token;
}

static void write_file(const char *text)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static void expect_file(const char *text)
{
    char found[4096] = "";
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    found[fread(found, 1, sizeof found - 1, file)] = '\0';
    fclose(file);
    assert_string_equal(found, text);
}

static void test_a_file_is_made_and_changed(void **state)
{
    (void)state;
    struct stat status;
    struct token_list list;
    struct error error;
    struct token boss = token_of("boss", ROLE_ADMIN);
    struct token app = token_of("app", ROLE_PUBLISH);
    struct arena arena = {0};
    assert_null(token_topics_read(slice_text("a,b"), &arena, &app.topics));
    assert_int_equal(token_file_read(path, &list, &error), ERR_NOT_FOUND);
    assert_int_equal(token_file_add(path, &boss, &error), 0);
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 07777, 0600);
    assert_int_equal(token_file_add(path, &app, &error), 0);
    assert_int_equal(token_file_add(path, &boss, &error), ERR_EXISTS);
    assert_int_equal(token_file_read(path, &list, &error), 0);
    assert_int_equal(list.count, 2);
    assert_true(text_list_has(list.tokens[1].topics, slice_text("b")));
    assert_memory_equal(list.tokens[0].digest, boss.digest, TOKEN_DIGEST_SIZE);
    token_list_close(&list);
    assert_int_equal(token_file_remove(path, slice_text("bos"), &error), ERR_NOT_FOUND);
    assert_int_equal(token_file_remove(path, slice_text("boss"), &error), 0);
    assert_int_equal(token_file_read(path, &list, &error), 0);
    assert_int_equal(list.count, 1);
    token_list_close(&list);
    arena_close(&arena);
}

/* What a person wrote stays, a last line without end too, and so do the file's rights; what is not
 * sound is not touched. */
static void test_the_rest_of_a_file_stays(void **state)
{
    (void)state;
    struct stat status;
    struct error error;
    struct token boss = token_of("boss", ROLE_ADMIN);
    write_file("# ours\n" LINE("foo read *") "# end");
    assert_int_equal(chmod(path, 0640), 0);
    assert_int_equal(token_file_add(path, &boss, &error), 0);
    assert_int_equal(token_file_remove(path, boss.name, &error), 0);
    expect_file("# ours\n" LINE("foo read *") "# end\n");
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 07777, 0640);
    write_file("nonsense\n");
    assert_int_equal(token_file_add(path, &boss, &error), ERR_INVALID);
    assert_non_null(strstr(error.text, "line 1"));
    expect_file("nonsense\n");
    unlink(path);
}

/* A node that runs as another user reads it as before. */
static void test_a_file_keeps_its_owner(void **state)
{
    (void)state;
    enum { USER = 65533, GROUP = 65532 };
    struct stat status;
    struct error error;
    struct token boss = token_of("boss", ROLE_ADMIN);
    if (geteuid() != 0)
        skip();
    write_file("");
    assert_int_equal(chown(path, USER, GROUP), 0);
    assert_int_equal(token_file_add(path, &boss, &error), 0);
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_uid, USER);
    assert_int_equal(status.st_gid, GROUP);
    unlink(path);
}

/* A node whose directory of settings it is must be able to read the first token. */
static void test_a_new_file_is_the_directorys(void **state)
{
    (void)state;
    enum { USER = 65533, GROUP = 65532 };
    char directory[64];
    char file[sizeof directory + 8];
    struct stat status;
    struct error error;
    struct token boss = token_of("boss", ROLE_ADMIN);
    if (geteuid() != 0)
        skip();
    assert_true(temporary_directory(directory, sizeof directory));
    snprintf(file, sizeof file, "%s/tokens", directory);
    assert_int_equal(chown(directory, USER, GROUP), 0);
    assert_int_equal(token_file_add(file, &boss, &error), 0);
    assert_int_equal(stat(file, &status), 0);
    assert_int_equal(status.st_uid, USER);
    assert_int_equal(status.st_gid, GROUP);
    assert_int_equal(status.st_mode & 07777, 0600);
    unlink(file);
    rmdir(directory);
}

/* The file is changed, not the link to it: the node may read another one. */
static void test_a_link_stays(void **state)
{
    (void)state;
    char link[sizeof path + 8];
    char found[sizeof path];
    struct stat status;
    struct error error;
    struct token boss = token_of("boss", ROLE_ADMIN);
    write_file(LINE("foo read *"));
    snprintf(link, sizeof link, "%s.link", path);
    assert_int_equal(symlink(path, link), 0);
    assert_int_equal(token_file_add(link, &boss, &error), 0);
    assert_int_equal(lstat(link, &status), 0);
    assert_true(S_ISLNK(status.st_mode));
    assert_int_equal(token_file_remove(path, boss.name, &error), 0);
    expect_file(LINE("foo read *"));
    assert_int_equal(readlink(link, found, sizeof found), strlen(path));
    unlink(link);
    unlink(path);
}

/* With a mark before the first line, and returns before each new one. */
static void test_a_file_from_windows(void **state)
{
    (void)state;
    struct token boss = token_of("boss", ROLE_ADMIN);
    struct token_list list;
    struct error error;
    write_file("\xef\xbb\xbf"
               "foo read * sha256:" HEX64 "\r\n");
    assert_int_equal(token_file_read(path, &list, &error), 0);
    assert_true(slice_is(list.tokens[0].name, "foo"));
    token_list_close(&list);
    assert_int_equal(token_file_add(path, &boss, &error), 0);
    assert_int_equal(token_file_remove(path, slice_text("foo"), &error), 0);
    assert_int_equal(token_file_remove(path, boss.name, &error), 0);
    expect_file("");
    write_file("\xff\xfe"
               "f");
    assert_int_equal(token_file_read(path, &list, &error), ERR_INVALID);
    assert_non_null(strstr(error.text, "line 1 is not UTF-8"));
    unlink(path);
}

/* ---- The book ---- */

static void test_the_book_is_open_until_there_is_one(void **state)
{
    (void)state;
    struct token_list list;
    struct token_book *book = token_book_new(false);
    assert_false(token_book_is_closed(book));
    assert_null(token_book_find(book, slice_text("foo")));
    token_file_parse(slice_text(LINE("a read *")), &list, NULL);
    token_book_set_file(book, &list);
    assert_true(token_book_is_closed(book));
    const struct token *found = token_book_find(book, slice_text("foo"));
    assert_non_null(found);
    assert_true(slice_is(found->name, "a"));
    assert_null(token_book_find(book, slice_text("fo")));
    assert_null(token_book_find(book, slice_of(NULL, 0)));
    token_book_free(book);
}

/* A node that was given a file asks for tokens even when none is left. */
static void test_a_file_without_tokens_lets_nobody_in(void **state)
{
    (void)state;
    struct token_book *book = token_book_new(true);
    assert_true(token_book_is_closed(book));
    assert_null(token_book_find(book, slice_text("foo")));
    token_book_free(book);
}

/* ---- Expiry ---- */

static void test_a_line_may_have_an_expiry(void **state)
{
    static const char *const wrong[] = {"expires:",
                                        "expires:2031-02-30T12:00:00Z",
                                        "expires:1h",
                                        "2031-01-31T12:00:00Z",
                                        "expires:1970-01-01T00:00:00Z",
                                        "expires:2031-01-31T12:00:00Z more"};
    struct token_list list;
    struct error error = {0};
    char line[256];
    (void)state;
    assert_int_equal(
        token_file_parse(slice_text("c subscribe t sha256:" HEX64 " expires:2031-01-31T12:00:00Z"),
                         &list, &error),
        0);
    assert_int_equal(list.tokens[0].expires_ms, UINT64_C(1927627200000));
    token_list_close(&list);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        snprintf(line, sizeof line, "c read * sha256:" HEX64 " %s", wrong[i]);
        assert_int_equal(token_file_parse(slice_text(line), &list, &error), ERR_INVALID);
    }
    assert_int_equal(token_file_parse(slice_text(LINE("c subscribe *")), &list, &error),
                     ERR_INVALID);
}

static void test_expiry_never_opens_the_book(void **state)
{
    uint32_t ids[2];
    (void)state;
    for (uint32_t closed = 0; closed < 2; closed++) {
        struct token_book *book = token_book_new(closed);
        for (uint8_t id = 1; id <= 2; id++)
            token_book_apply(
                book, &(struct applied){.type = COMMAND_TOKEN_CREATE,
                                        .result = &(struct command_result){0},
                                        .token_create = {.id = id,
                                                         .name = slice_text("a"),
                                                         .digest = {id},
                                                         .expires_ms = UINT64_C(1000) * id}});
        assert_int_equal(token_book_expired(book, 999, ids, 2), 0);
        assert_int_equal(token_book_expired(book, 1000, ids, 2), 1);
        assert_int_equal(ids[0], 1);
        assert_int_equal(token_book_expired(book, 2000, ids, 2), 1 + closed);
        token_book_free(book);
    }
}

/* The cluster's tokens come and go at random, and a full file has some of their names. */
static void test_a_name_finds_its_token_and_no_other(void **state)
{
    enum { NAMES = BOUND_TOKENS, STEPS = 2500, NAME_SIZE = 16 };
    static uint32_t ids[NAMES];
    static char names[NAMES][NAME_SIZE];
    uint64_t dice = 1;
    struct token_list list;
    (void)state;
    struct token_book *book = token_book_new(false);
    for (uint32_t i = 0; i < NAMES; i++)
        snprintf(names[i], NAME_SIZE, "store-%u", i);
    for (uint32_t step = 1; step <= STEPS; step++) {
        dice = dice * 6364136223846793005u + 1442695040888963407u;
        uint32_t i = (uint32_t)(dice >> 33) % NAMES;
        struct applied applied = {.type = ids[i] == 0 ? COMMAND_TOKEN_CREATE : COMMAND_TOKEN_REVOKE,
                                  .result = &(struct command_result){.id = ids[i]},
                                  .token_create = {.id = step, .name = slice_text(names[i])}};
        token_text_digest(slice_text(names[i]), applied.token_create.digest);
        token_book_apply(book, &applied);
        ids[i] = ids[i] == 0 ? step : 0;
    }
    struct encoder file = {0};
    for (uint32_t i = 0; i < BOUND_TOKENS_OF_FILE; i++)
        encoder_print(&file, "%s read * sha256:%08x%056x\n", names[i], __builtin_bswap32(i), 0);
    assert_int_equal(token_file_parse(encoder_slice(&file), &list, NULL), 0);
    encoder_close(&file);
    token_book_set_file(book, &list);
    for (uint32_t i = 0; i < NAMES; i++) {
        const struct token *named = token_book_named(book, slice_text(names[i]));
        const struct token *of_file = token_book_of_file(book, slice_text(names[i]));
        assert_int_equal(named == NULL ? 0 : named->id, ids[i]);
        assert_int_equal(of_file != NULL, i < BOUND_TOKENS_OF_FILE);
        assert_true(of_file == NULL || (of_file->id == 0 && slice_is(of_file->name, names[i])));
    }
    token_book_free(book);
}

/* The book is full, so many tokens compete for a place. Each odd one has an old secret too. */
static void test_a_revocation_hides_its_token_and_no_other(void **state)
{
    enum { STRIDE = 2731, CHECK_EVERY = 512 }; /* An odd stride visits every token once. */
    static char names[BOUND_TOKENS][16], secrets[BOUND_TOKENS][16];
    static bool is_revoked[BOUND_TOKENS];
    (void)state;
    struct token_book *book = token_book_new(false);
    for (uint32_t i = 0; i < BOUND_TOKENS; i++) {
        snprintf(names[i], sizeof names[i], "name-%u", i);
        snprintf(secrets[i], sizeof secrets[i], "old-%u", i);
        struct applied creation = {.type = COMMAND_TOKEN_CREATE,
                                   .result = &(struct command_result){0},
                                   .token_create = {.id = i + 1, .name = slice_text(names[i])}};
        token_text_digest(slice_text(names[i]), creation.token_create.digest);
        token_text_digest(slice_text(secrets[i]), creation.token_create.old[0].digest);
        creation.token_create.old[0].until_ms = i % 2;
        token_book_apply(book, &creation);
    }
    for (uint32_t step = 1; step <= BOUND_TOKENS; step++) {
        uint32_t revoked = step * STRIDE % BOUND_TOKENS;
        is_revoked[revoked] = true;
        token_book_apply(book,
                         &(struct applied){.type = COMMAND_TOKEN_REVOKE,
                                           .result = &(struct command_result){.id = revoked + 1}});
        for (uint32_t i = 0; step % CHECK_EVERY == 0 && i < BOUND_TOKENS; i++) {
            const struct token *named = token_book_named(book, slice_text(names[i]));
            assert_int_equal(named == NULL ? 0 : named->id, is_revoked[i] ? 0 : i + 1);
            assert_ptr_equal(token_book_find(book, slice_text(names[i])), named);
            assert_int_equal(token_book_find(book, slice_text(secrets[i])) != NULL,
                             !is_revoked[i] && i % 2 == 1);
        }
    }
    token_book_free(book);
}

static void test_a_revocation_leaves_the_files_token_with_the_same_secret(void **state)
{
    (void)state;
    struct token_list list;
    struct token_book *book = token_book_new(true);
    struct applied creation = {.type = COMMAND_TOKEN_CREATE,
                               .result = &(struct command_result){0},
                               .token_create = {.id = 1, .name = slice_text("stored")}};
    token_text_digest(slice_text("foo"), creation.token_create.digest);
    token_book_apply(book, &creation);
    assert_int_equal(token_file_parse(slice_text(LINE("a read *")), &list, NULL), 0);
    token_book_set_file(book, &list);
    token_book_apply(book, &(struct applied){.type = COMMAND_TOKEN_REVOKE,
                                             .result = &(struct command_result){.id = 1}});
    assert_null(token_book_named(book, slice_text("stored")));
    const struct token *found = token_book_find(book, slice_text("foo"));
    assert_non_null(found);
    assert_true(slice_is(found->name, "a"));
    token_book_free(book);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_token_is_random_and_plain),
        cmocka_unit_test(test_the_digest_is_sha256),
        cmocka_unit_test(test_lines_become_tokens),
        cmocka_unit_test(test_a_bad_line_is_named),
        cmocka_unit_test(test_a_file_is_made_and_changed),
        cmocka_unit_test(test_the_rest_of_a_file_stays),
        cmocka_unit_test(test_a_file_keeps_its_owner),
        cmocka_unit_test(test_a_new_file_is_the_directorys),
        cmocka_unit_test(test_a_link_stays),
        cmocka_unit_test(test_a_file_from_windows),
        cmocka_unit_test(test_the_book_is_open_until_there_is_one),
        cmocka_unit_test(test_a_file_without_tokens_lets_nobody_in),
        cmocka_unit_test(test_a_line_may_have_an_expiry),
        cmocka_unit_test(test_expiry_never_opens_the_book),
        cmocka_unit_test(test_a_name_finds_its_token_and_no_other),
        cmocka_unit_test(test_a_revocation_hides_its_token_and_no_other),
        cmocka_unit_test(test_a_revocation_leaves_the_files_token_with_the_same_secret),
    };
    assert(mkdtemp(folder) != NULL);
    snprintf(path, sizeof path, "%s/tokens", folder);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    rmdir(folder);
    return failed;
}
