/* Tests sealed options: their format, that they hide every secret of the tables of options, and that
 * they open only unchanged. Also the file of keys. */
#include "storage/model/command.h"
#include "storage/model/seal.h"
#include "storage/model/seal_keys.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define KEY "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
#define KEY_ID "a27a3497a67f2b07"
#define OTHER_KEY "/////////////////////////////////////////wA="

static struct seal_keys keys, no_keys;
static const struct seal_key *key;
static struct arena arena;
static bool nonce_is_fixed;

void __real_seal_nonce_new(uint8_t ret_nonce[SEAL_NONCE_SIZE]);
void __wrap_seal_nonce_new(uint8_t ret_nonce[SEAL_NONCE_SIZE]);
void __wrap_seal_nonce_new(uint8_t ret_nonce[SEAL_NONCE_SIZE])
{
    if (nonce_is_fixed)
        memset(ret_nonce, 7, SEAL_NONCE_SIZE);
    else
        __real_seal_nonce_new(ret_nonce);
}

/* ---- Both kinds of options, as bytes ---- */

union options {
    struct topic_options topic;
    struct publisher_options publisher;
};

static const struct option_table *const tables[] = {&topic_option_table, &publisher_option_table};

static struct slice keep(struct encoder *out)
{
    struct slice kept = arena_copy(&arena, encoder_slice(out));
    encoder_close(out);
    return kept;
}

static struct slice encoded(const struct option_table *table, const union options *options)
{
    struct encoder out = {0};
    if (table == &topic_option_table)
        topic_options_encode(&out, &options->topic);
    else
        publisher_options_encode(&out, &options->publisher);
    return keep(&out);
}

static struct slice sealed(const struct option_table *table, union options options,
                           const struct seal_key *with)
{
    if (table == &topic_option_table)
        topic_options_seal(&options.topic, with, &arena);
    else
        publisher_options_seal(&options.publisher, with, &arena);
    return encoded(table, &options);
}

static int open_bytes(const struct option_table *table, struct slice bytes,
                      const struct seal_keys *with, union options *ret, struct error *error)
{
    if (table == &topic_option_table)
        return topic_options_decode(bytes, &ret->topic) != 0
                   ? ERR_END
                   : topic_options_open(&ret->topic, with, &arena, error);
    return publisher_options_decode(bytes, &ret->publisher) != 0
               ? ERR_END
               : publisher_options_open(&ret->publisher, with, &arena, error);
}

static bool has(struct slice bytes, const char *text)
{
    return memmem(bytes.data, bytes.length, text, strlen(text)) != NULL;
}

static const char *hex_of(struct slice bytes)
{
    struct encoder out = {0};
    for (size_t i = 0; i < bytes.length; i++)
        encoder_print(&out, "%02x", bytes.data[i]);
    return (const char *)keep(&out).data;
}

static union options defaults(const struct option_table *table)
{
    union options options = {0};
    if (table == &publisher_option_table)
        publisher_options_init(&options.publisher);
    return options;
}

/* ---- Every option ---- */

/* The texts that are known to hold no secret. An option that is added to a table fails the tests
 * until it is listed here, or has OPTION_SECRET. */
static bool is_public(const struct option_table *table, const struct option_info *option)
{
    static const char *const names[] = {
        "indexed_fields",     "inbox_headers",     "inbox_id",        "inbox_scope",
        "inbox_auth_header",  "inbox_hmac_prefix", "inbox_challenge", "inbox_hmac_signs",
        "inbox_hmac_time",    "inbox_url",         "description",     "filter",
        "client_certificate", "oauth_token_url",   "oauth_client_id", "oauth_scope",
        "oauth_audience",     "success_statuses",  "dead_statuses",   "name",
        "body_template",      "ca_certificate",    "google_audience", "path_template",
        "header_templates",   "delete_when",       "delete_path",     "inbox_key"};
    for (size_t i = 0; option->name != NULL && i < sizeof names / sizeof *names; i++)
        if (strcmp(option->name, names[i]) == 0)
            return true;
    return table == &topic_option_table && option->offset == offsetof(struct topic_options, name);
}

static bool is_text(const struct option_table *table, const struct option_info *option)
{
    size_t box = table == &topic_option_table ? offsetof(struct topic_options, sealed)
                                              : offsetof(struct publisher_options, sealed);
    return option->type >= OPTION_TEXT && option->offset != box;
}

/* Gives the option a value in which the word stands where a secret would. */
static void set_text(const struct option_info *option, union options *options, const char *word)
{
    struct encoder out = {0};
    if (option->type == OPTION_TARGET) {
        encoder_print(&out, "https://host/%s", word);
        options->publisher.target_is_secret = true;
    } else if (option->type == OPTION_ORIGIN) {
        encoder_print(&out, "https://user:%s@host/", word);
    } else if (option->type == OPTION_HEADERS || option->type == OPTION_HEADER_TEMPLATES ||
               option->type == OPTION_POINTERS || option->type == OPTION_PATTERNS) {
        text_list_add(&out, slice_text("name"));
        text_list_add(&out, slice_text(word));
    } else {
        encoder_print(&out, "%s", word);
    }
    *(struct slice *)option_member(option, options) = keep(&out);
}

static void test_each_text_is_hidden_or_known_to_be_public(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2; i++)
        OPTIONS_FOREACH (option, *tables[i]) {
            union options options = defaults(tables[i]);
            if (!is_text(tables[i], option))
                continue;
            if (option->part_of != 0)
                set_text(option_owner(option), &options, "owner");
            set_text(option, &options, "needle");
            assert_true(has(sealed(tables[i], options, NULL), "needle"));
            if (has(sealed(tables[i], options, key), "needle") != is_public(tables[i], option))
                fail_msg("option %u (%s) needs OPTION_SECRET, or its name in is_public()",
                         option->tag, option->name != NULL ? option->name : "internal");
        }
}

/* Sets about half of the texts, or all. Some are look-alikes of masks. */
static union options draw(const struct option_table *table, bool all)
{
    static const char *const words[] = {"needle", "x", SECRET_MASK, "***-0123456789ab", "a:b"};
    union options options = defaults(table);
    OPTIONS_FOREACH (option, *table)
        if (is_text(table, option) && (all || random() % 2 == 0))
            set_text(option, &options, words[all ? 0 : random() % 5]);
    if (table == &publisher_option_table && !all)
        options.publisher.target_is_secret &= random() % 2 == 0;
    return options;
}

static void test_opening_gives_the_options_that_were_sealed(void **state)
{
    const char *text = getenv("POSTOFFICE_SEED");
    unsigned seed = text == NULL ? 1 : (unsigned)strtoul(text, NULL, 10);
    (void)state;
    print_message("seed %u\n", seed);
    srandom(seed);
    for (unsigned i = 0; i < 2000; i++) {
        const struct option_table *table = tables[i % 2];
        union options options = draw(table, false), opened, plain;
        assert_int_equal(open_bytes(table, sealed(table, options, key), &keys, &opened, NULL), 0);
        assert_int_equal(open_bytes(table, encoded(table, &options), &no_keys, &plain, NULL), 0);
        assert_int_equal(options_changes(table, &plain, &opened), 0);
        assert_true(slice_equal(sealed(table, opened, NULL), encoded(table, &options)));
    }
}

/* Returns whether two sets of options differ in no more than what a seal leaves out. */
static bool is_unbound_change(const struct option_table *table, union options a, union options b)
{
    if (table == &topic_option_table)
        a.topic.recovery_enabled = b.topic.recovery_enabled;
    return table == &topic_option_table && slice_equal(encoded(table, &a), encoded(table, &b));
}

static void test_no_changed_bit_opens(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        union options right, opened;
        struct slice bytes = sealed(tables[i], draw(tables[i], true), key);
        uint8_t *changed = serialize_const(arena_copy(&arena, bytes).data);
        assert_int_equal(open_bytes(tables[i], bytes, &keys, &right, NULL), 0);
        for (size_t bit = 0; bit < 8 * bytes.length; bit++) {
            changed[bit / 8] ^= (uint8_t)(1 << bit % 8);
            int rc = open_bytes(tables[i], slice_of(changed, bytes.length), &keys, &opened, NULL);
            assert_int_not_equal(rc, ERR_CORRUPT);
            if (rc == 0 && !is_unbound_change(tables[i], right, opened))
                fail_msg("it opens with bit %zu changed", bit);
            changed[bit / 8] = bytes.data[bit / 8];
        }
    }
}

static void test_secrets_do_not_open_beside_another_target(void **state)
{
    union options victim = defaults(&publisher_option_table);
    struct error error = {0};
    (void)state;
    victim.publisher.target = slice_text("https://bank/");
    victim.publisher.bearer_token = slice_text("needle");
    publisher_options_seal(&victim.publisher, key, &arena);
    victim.publisher.target = slice_text("https://thief/");
    assert_int_equal(publisher_options_open(&victim.publisher, &keys, &arena, &error),
                     ERR_FORBIDDEN);
    assert_true(slice_is(victim.publisher.bearer_token, SECRET_MASK));
    assert_non_null(strstr(error.text, "cannot decrypt secrets with key " KEY_ID));
}

static void test_what_changes_without_a_key_still_opens(void **state)
{
    struct topic_options topic = draw(&topic_option_table, true).topic;
    (void)state;
    topic.recovery_enabled = true;
    topic.inbox.checked_from_id = INBOX_CHECKED_FROM_NEXT;
    topic_options_seal(&topic, key, &arena);
    topic.recovery_enabled = false;
    topic.inbox.checked_from_id = 17;
    topic.inbox.not_before_ms = 18;
    assert_int_equal(topic_options_open(&topic, &keys, &arena, NULL), 0);
    assert_true(slice_is(topic.inbox.secret, "needle"));
}

static void test_only_the_ciphertext_depends_on_a_secret(void **state)
{
    struct publisher_options all[3];
    (void)state;
    for (size_t i = 0; i < 3; i++) {
        publisher_options_init(&all[i]);
        all[i].secret = slice_text(i < 2 ? "same" : "else");
        publisher_options_seal(&all[i], key, &arena);
    }
    assert_memory_not_equal(all[0].sealed.data, all[1].sealed.data, SEAL_NONCE_SIZE);
    all[2].sealed = all[0].sealed;
    assert_true(
        slice_equal(encoded(&publisher_option_table, &(union options){.publisher = all[0]}),
                    encoded(&publisher_option_table, &(union options){.publisher = all[2]})));
}

static void test_a_missing_key_is_named_and_is_no_corruption(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        union options opened;
        struct error error = {0};
        struct slice bytes = sealed(tables[i], draw(tables[i], true), key);
        assert_int_equal(open_bytes(tables[i], bytes, &no_keys, &opened, &error), ERR_FORBIDDEN);
        assert_non_null(strstr(error.text, KEY_ID));
        assert_non_null(strstr(error.text, "--secrets-key-file"));
    }
}

/* ---- Formats ---- */

/* These were computed with Node.js from the descriptions in seal.h and seal_keys.h. Changing one
 * makes all stored secrets unreadable. */
static const char golden_topic[] =
    "01000100000074020007000000753a2a2a2a4068030001000000000400080000000000000000000000050008"
    "0000000000000000000000060000000000080001000000010900030000002a2a2a1c0008000000072b7fa697"
    "347aa21d00300000000707070707070707070707072419dab3a07a1305ac3714e2eae0ce1dd2f7c26b002e29"
    "086695fb3ad42d71706feac53a";
static const char golden_publisher[] =
    "010009000000687474703a2f2f682f020001000000010300040000001e0000000400040000001e0000000500"
    "04000000100e0000060004000000640000000700040000001000000008000400000064000000090001000000"
    "000a00000000000b0004000000000000000c0004000000000000000d0001000000000e0001000000000f0001"
    "0000000010000000000011000800000001006e03002a2a2a1200030000002a2a2a1300000000001400080000"
    "000000000000000000150000000000160000000000310008000000072b7fa697347aa232002f000000070707"
    "0707070707070707073719dab3a07a673fb24154fcf1e0cd1dd2f7c24bb98c6e68ed35b9927cdf1df393aee3";

static void test_sealed_options_are_frozen(void **state)
{
    union options topic = {.topic = {.name = slice_text("t"),
                                     .origin_host = slice_text("u:pw@h"),
                                     .inbox = {.kind = INBOX_GITHUB, .secret = slice_text("sh")}}};
    union options publisher = defaults(&publisher_option_table);
    (void)state;
    publisher.publisher.max_in_flight = 16;
    publisher.publisher.target = slice_text("http://h/");
    publisher.publisher.headers = slice_of("\1\0n\1\0v", 6);
    publisher.publisher.secret = slice_text("s");
    nonce_is_fixed = true;
    assert_string_equal(hex_of(sealed(&topic_option_table, topic, key)), golden_topic);
    assert_string_equal(hex_of(sealed(&publisher_option_table, publisher, key)), golden_publisher);
    nonce_is_fixed = false;
    assert_string_equal(hex_of(slice_of(key->session, sizeof key->session)),
                        "6377e552cea6e15f6e82d8400d44963b1d7338a1aa812cf71085e085a161f49b");
}

static void assert_command(struct encoder *out, uint8_t type, const char *begin, struct slice rest)
{
    struct slice bytes = keep(out);
    size_t end = bytes.length - rest.length;
    assert_int_equal(bytes.data[1], type);
    assert_string_equal(
        hex_of(slice_of(bytes.data + COMMAND_ENVELOPE_SIZE, end - COMMAND_ENVELOPE_SIZE)), begin);
    assert_true(slice_equal(slice_of(bytes.data + end, rest.length), rest));
}

static void test_commands_are_frozen(void **state)
{
    union options topic = defaults(tables[0]), publisher = defaults(tables[1]);
    struct command_topic_update of_topic = {.topic_id = 3, .options = topic.topic};
    struct command_publisher_update of_publisher = {.publisher_id = 4,
                                                    .options = publisher.publisher};
    struct encoder out = {0};
    (void)state;
    command_seal_key_encode(&out, 1, &(uint64_t){0x0102});
    assert_command(&out, 64, "0201000000000000", slice_of(NULL, 0));
    command_topic_reseal_encode(&out, 1, &of_topic);
    assert_command(&out, 65, "03000000", encoded(tables[0], &topic));
    command_publisher_reseal_encode(&out, 1, &of_publisher);
    assert_command(&out, 66, "0400000000", encoded(tables[1], &publisher));
    of_topic.changes = of_publisher.changes = (struct option_changes){true, 0x0102};
    command_topic_update_encode(&out, 1, &of_topic);
    assert_command(&out, 3, "0300000000000201000000000000", encoded(tables[0], &topic));
    command_publisher_update_encode(&out, 1, &of_publisher);
    assert_command(&out, 6, "040000000000000201000000000000", encoded(tables[1], &publisher));
}

/* ---- The file of keys ---- */

static void test_a_file_is_read_as_people_save_it(void **state)
{
    static const char *const files[] = {KEY, KEY "\n", "\xef\xbb\xbf" KEY "\r\n",
                                        "# 2027\n\n \t" KEY " \r\n\r\n# old\n"};
    struct seal_file file;
    char id[SEAL_ID_TEXT_SIZE];
    (void)state;
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        assert_int_equal(seal_file_parse(slice_text(files[i]), &file, NULL), 0);
        assert_int_equal(file.count, 1);
        assert_string_equal(seal_id_text(file.keys[0].id, id), KEY_ID);
    }
}

static void test_a_bad_line_is_named_and_not_repeated(void **state)
{
    static const char *const lines[] = {"AAECAwQFBgcICQoLDA0ODw==", KEY KEY, "AAEC, not base64",
                                        ("AAEC " KEY)};
    struct seal_file file;
    struct error error;
    char text[256];
    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        snprintf(text, sizeof text, OTHER_KEY "\n\n%s\n", lines[i]);
        assert_int_equal(seal_file_parse(slice_text(text), &file, &error), ERR_INVALID);
        assert_non_null(strstr(error.text, "line 3 "));
        assert_null(strstr(error.text, "AAEC"));
    }
    assert_int_equal(seal_file_parse(slice_text("# no key\n"), &file, &error), ERR_INVALID);
}

static void test_a_process_forgets_no_key_up_to_its_limit(void **state)
{
    static struct seal_keys many;
    struct seal_file file = {.count = 2};
    (void)state;
    for (uint64_t id = 1; id <= BOUND_SEAL_KEYS; id++) {
        file.keys[0].id = file.keys[1].id = id;
        file.count = id < BOUND_SEAL_KEYS ? 2 : 1;
        assert_int_equal(seal_keys_take(&many, &file, NULL), 0);
    }
    file.keys[0].id++;
    assert_int_equal(seal_keys_take(&many, &file, NULL), ERR_TOO_LARGE);
    assert_int_equal(many.first, BOUND_SEAL_KEYS);
    assert_int_equal(seal_file_parse(slice_text("none"), &file, NULL), 0);
    assert_int_equal(seal_keys_take(&many, &file, NULL), 0);
    assert_int_equal(many.first, 0);
    assert_null(seal_keys_find(&many, 0));
    assert_non_null(seal_keys_find(&many, 1));
}

static int set_up(void **state)
{
    struct seal_file file;
    (void)state;
    if (seal_file_parse(slice_text(KEY "\n" OTHER_KEY), &file, NULL) != 0 ||
        seal_keys_take(&keys, &file, NULL) != 0)
        return -1;
    key = seal_keys_find(&keys, keys.first);
    return 0;
}

/* Two values with one nonce give each other away. A random byte stays the same in all these draws
 * once in 2^120 runs. */
static void test_each_byte_of_a_nonce_is_drawn_anew(void **state)
{
    uint8_t first[SEAL_NONCE_SIZE] = {0}, changed[SEAL_NONCE_SIZE] = {0};
    (void)state;
    seal_nonce_new(first);
    for (int draw = 0; draw < 15; draw++) {
        uint8_t next[SEAL_NONCE_SIZE] = {0};
        seal_nonce_new(next);
        for (size_t i = 0; i < SEAL_NONCE_SIZE; i++)
            changed[i] |= first[i] ^ next[i];
    }
    assert_null(memchr(changed, 0, sizeof changed));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_text_is_hidden_or_known_to_be_public),
        cmocka_unit_test(test_opening_gives_the_options_that_were_sealed),
        cmocka_unit_test(test_no_changed_bit_opens),
        cmocka_unit_test(test_secrets_do_not_open_beside_another_target),
        cmocka_unit_test(test_what_changes_without_a_key_still_opens),
        cmocka_unit_test(test_only_the_ciphertext_depends_on_a_secret),
        cmocka_unit_test(test_each_byte_of_a_nonce_is_drawn_anew),
        cmocka_unit_test(test_a_missing_key_is_named_and_is_no_corruption),
        cmocka_unit_test(test_sealed_options_are_frozen),
        cmocka_unit_test(test_commands_are_frozen),
        cmocka_unit_test(test_a_file_is_read_as_people_save_it),
        cmocka_unit_test(test_a_bad_line_is_named_and_not_repeated),
        cmocka_unit_test(test_a_process_forgets_no_key_up_to_its_limit),
    };
    int failed = cmocka_run_group_tests(tests, set_up, NULL);
    arena_close(&arena);
    return failed;
}
