/* backend.h - the port: what the API needs from the rest of the node.
 *
 * Declared here, filled by the service on the floor above. The API turns JSON
 * into these plain structs and results into JSON; it knows nothing of the
 * log, the store's transactions or delivery.
 *
 * Each asynchronous operation takes a ticket and answers later, exactly once,
 * through `done` as given to http_server_open(), never before the call has
 * returned. The ticket is a number that is never used again: the request that
 * it stands for may have gone (its client vanished), then the result is
 * dropped. Slices given to an operation are borrowed until it returns; what a
 * result points to is valid during done().
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_BACKEND_H
#define POSTOFFICE_HTTP_BACKEND_H

#include "base/bounds.h"
#include "base/error.h"
#include "base/process.h"
#include "http/event_ring.h"
#include "storage/model/command.h"
#include "storage/model/filter.h"
#include "storage/model/history.h"
#include "storage/model/id_space.h"
#include "storage/model/results.h"

/* Who asks: nobody in particular, as long as no token was made; or the holder
 * of one, which stands in a node's file or in the store. */
enum backend_caller_kind {
    CALLER_ANONYMOUS,
    CALLER_OF_FILE,
    CALLER_OF_STORE,
};
struct backend_caller {
    enum backend_caller_kind kind;
    uint32_t token_id;   /* Of the store. */
    enum role role;      /* ANONYMOUS: admin. */
    struct slice name;   /* The token's; "anonymous". */
    struct slice topics; /* It is limited to: text_list_next(); empty: all. */
};

/* Messages for one topic, all or nothing. Attributes are encoded
 * (attribute_encode() of storage/model/command.h); topic and times are filled in
 * behind the port. */
struct backend_publish {
    struct slice topic;
    const struct message *messages;
    uint32_t count;
    const struct idempotency *idempotency; /* NULL: the request has no key. */
    struct slice traceparent; /* Goes with each of them; empty: none. */
};

/* How a topic's messages are recovered from its origin host. */
struct backend_recovery {
    bool known; /* False: they are not. */
    bool backing_off;
    struct slice last_error; /* Empty: none. */
    uint64_t next_poll_ms;   /* 0: none is planned. */
    uint64_t waiting;        /* Entries that stayed at the host. */
    uint64_t recovered;      /* Messages, since this node leads. */
};

/* What came of one of several requests to publish. */
struct backend_outcome {
    int code; /* As of publish(). */
    const char *field;
    const char *detail;
    uint64_t id;
    bool replayed;
};

struct backend_publisher_create {
    struct slice topic;
    struct publisher_options options;
    bool active; /* False: created paused, holding its messages. */
    bool from_now;
};

/* Which of its options a topic's change gives. */
enum backend_topic_given {
    TOPIC_GIVES_ORIGIN_HOST = 1 << 0,
    TOPIC_GIVES_RECOVERY = 1 << 1,
    TOPIC_GIVES_RETENTION = 1 << 2,
    TOPIC_GIVES_BACKLOG = 1 << 3,
    TOPIC_GIVES_INDEXED = 1 << 4,
};
struct backend_topic_change {
    struct slice name;
    struct slice if_match;        /* entity_tag.h; empty: whatever it is now. */
    uint32_t given;               /* enum backend_topic_given */
    struct topic_options options; /* The name is not among them. */
};

/* What is not given stays as it is. */
struct backend_publisher_change {
    uint32_t id;
    struct slice if_match; /* As above. */
    uint32_t given;        /* For publisher_options_merge(). */
    struct publisher_options options;
    bool gives_active;
    bool active;
};

/* What is wrong with a publisher's options. */
struct backend_fault {
    const char *field;
    struct slice element; /* Within the field; empty: all of it. */
    const char *text;     /* Static. */
    bool forbidden;       /* `text` says which kind of address it is. */
};
enum { BACKEND_FAULTS_MAX = 8 };

/* A search. Not given: 0, empty. */
struct backend_search {
    struct slice reach; /* A list of topics: who asks is to learn of nothing
                         * else. Empty: he may see all. */
    struct slice topic;
    uint32_t publisher_id;
    uint32_t states; /* Set of 1 << enum delivery_state. */
    struct failure_filter failure;
    struct slice key;
    struct search_term terms[BOUND_SEARCH_TERMS];
    uint32_t term_count;
    struct slice text;
    uint64_t received_from_ms; /* Inclusive, these four. */
    uint64_t received_to_ms;
    uint64_t processed_from_ms;
    uint64_t processed_to_ms;
    bool oldest_first; /* Not by processed time. */
    struct search_cursor cursor;
    uint32_t limit;
    uint32_t deliveries_max; /* Of each message. */
};

struct backend_replay {
    uint32_t publisher_id;
    struct replay_request request;
    struct slice filter;
    bool dry_run;
    const struct idempotency *idempotency; /* NULL: the request has no key. */
};

/* Why a message is where it is: what the store knows, ... */
struct backend_explanation {
    struct explain facts;
    struct filter_verdict verdict; /* Of what was FILTERED: by the filter as it
                                    * is now. */
    uint64_t now_ms;
};

struct backend_page {
    uint32_t after_id;
    uint32_t limit;
    struct slice
        reach; /* Of topics: only those with these names; empty: all. */
};

/* ---- Results ---- */

struct backend_published {
    uint64_t id; /* This is the first of `count` consecutive ids. */
    uint32_t count;
    bool
        replayed; /* An earlier request with the same key has published them. */
};

struct backend_batch {
    const struct backend_outcome *outcomes;
    uint32_t count;
};

struct backend_topics {
    const struct topic *all;
    uint32_t count;
    /* These have one element for each topic. They are NULL after a local read. */
    const double *published_per_second;
    const struct backend_recovery *recoveries;
};

struct backend_publishers {
    const struct publisher_view *all;
    const struct publisher_activity
        *activities; /* There is one for each publisher. */
    uint32_t count;
    /* Some operations add one of these. */
    union {
        const struct publisher_page *page;
        const struct attempt *test;
        const struct backend_metrics *metrics;
        const struct replay_page
            *replays; /* `all` has the publishers of those that run. */
    };
    bool
        replayed; /* An earlier request with the same key has started the replay. */
};

struct backend_messages {
    const struct message_view *all;
    uint32_t count;

    /* A search sets these. */
    struct search_cursor next; /* Its id is 0 on the last page. */
    bool incomplete;           /* The search, or a dry run, ran out of time. */
    uint64_t searched_ms;      /* See storage/search.h. */
    uint64_t
        matched; /* A dry run counts all messages, and `all` is a sample. */

    /* These describe a single message. */
    const uint32_t
        *replicas; /* These members certainly have it; NULL: that is unknown. */
    uint32_t replica_count;
    const struct backend_explanation *explanations;
    const struct publisher_activity
        *activities; /* There is one for each explanation. */
    uint32_t explanation_count;
};

struct backend_tokens {
    const struct token *all;
    uint32_t count;
    struct slice secret; /* Only a new token has one. */
};

struct backend_failures {
    const struct failure *all;
    uint32_t count;
    uint64_t since_ms; /* Counting began then. */
};

struct backend_result {
    uint64_t ticket;
    int code; /* 0 or ERR_*; http/problem.c maps it to a status. */
    const char *
        field; /* The error is about this field of the request; NULL: about none. */
    const char *detail; /* NULL: the code's own text describes the error. */
    const struct id_spaces *id_spaces; /* Public ids are made from them. */
    uint64_t applied_index; /* A read has seen the state up to this entry. */
    /* Each operation of struct backend names the member that it sets. */
    union {
        struct backend_published published;
        struct backend_batch batch;
        struct backend_topics topics;
        struct backend_publishers publishers;
        struct backend_messages messages;
        struct backend_tokens tokens;
        struct backend_failures failures;
        const struct audit_page *audit;
        const struct history_page *history;
        struct slice outgoing;  /* This is a request to a target, as JSON. */
        struct slice forwarded; /* This is the leader's answer, encoded. */
    };
};

/* What only the leader's delivery knows; not kept in the store. */
struct publisher_activity {
    bool known; /* False: this node does not deliver; rates are null. */
    uint32_t in_flight;
    double rate_per_second;
    double published_per_second;
    double latency_ms; /* Mean; negative: no requests lately. */
    uint64_t next_attempt_ms;
    uint64_t limited_until_ms; /* By its rate; 0: not. */
    struct backend_outcomes {
        uint64_t by_class[ATTEMPT_EXPIRED + 1]; /* enum attempt_class */
        uint64_t dead;
        uint64_t ambiguous;
        uint64_t doubtful;
        uint64_t circuits;
    } outcomes; /* Since this node began to deliver. */
    struct backend_histogram {
        const uint32_t *bounds_ms; /* `bucket_count` of them. */
        const uint64_t *buckets;   /* Each for itself. */
        uint32_t bucket_count;
        uint64_t count;
        uint64_t sum_ms;
    } delivery, end_to_end;
};

typedef void (*backend_done)(void *context,
                             const struct backend_result *result);

/* One member of the cluster as this node knows it. Texts as above. */
struct backend_member {
    uint32_t id;
    bool voter;
    const char *state;        /* "leader", "follower", "unreachable" ... */
    const char *state_reason; /* NULL: nothing is wrong. */
    /* "fetching": it gets a copy of the state. */
    uint64_t copy_bytes;
    uint64_t copy_about; /* Of so many, roughly; 0: it gets none. */
    uint64_t copy_bytes_per_second;
    const char *raft_address;
    const char *url; /* NULL: it has never told. So the rest. */
    const char *version;
    uint64_t applied_index;
    uint64_t lag;
    struct state_hash state_hash;
    uint32_t level; /* Feature level that it knows; 0: it has not said. */
    uint64_t unreachable_since_ms; /* 0: it is reachable, or was never. */
    /* 0: not known. */
    uint64_t started_ms;
    uint64_t disk_free_bytes;
    uint64_t disk_total_bytes;
    uint64_t disk_reserve_bytes;
    uint64_t store_bytes;
    uint32_t sync_us; /* Mean duration of a sync of the log, lately. */
    uint64_t api_certificate_expires_s;
    uint64_t cluster_certificate_expires_s;
};

enum {
    BACKEND_MEMBERS_MAX = 16,
    BACKEND_CLUSTER_ID_SIZE = 37, /* A UUID as text. */
    BACKEND_SESSION_SIZE = 130,   /* A session as text, with its NUL. */
};

/* Health, for the probes and /api/cluster. Texts are static or live as long
 * as the node. */
/* What has become of the file of `serve --definitions`, while this node leads. */
struct backend_definitions {
    const char
        *state; /* "applying", "applied" or "failed"; NULL: there is none. */
    char reason[768]; /* Why it is not applied; empty: it is, or will be. */
};

struct backend_status {
    struct backend_definitions definitions;
    bool live;
    bool ready;
    bool writable;
    bool removed;            /* This node is no member any more. */
    const char *live_reason; /* Why not; NULL when it is. */
    const char *ready_reason;
    const char *writable_reason;
    /* Why this node cannot go on without a person, as a label of a metric; NULL: it can. */
    const char *halted;
    char cluster_id[BACKEND_CLUSTER_ID_SIZE]; /* Empty: not known yet. */
    uint32_t node_id;
    uint32_t leader_id;       /* 0: none known. */
    uint64_t leader_since_ms; /* 0: not known. */
    uint64_t term;
    uint64_t commit_index;
    uint32_t level; /* storage/model/feature_level.h */
    bool level_held;
    uint64_t applied_index;
    struct state_hash state_hash; /* At the last commit of the store. */
    bool leader;
    struct backend_member members[BACKEND_MEMBERS_MAX];
    uint32_t member_count;
};

/* A publisher that Postoffice has paused, and that only a person resumes. */
struct backend_halted {
    uint32_t publisher_id;
    struct slice topic;
    const char *reason; /* A label of a metric. */
};

/* Counters and gauges for /metrics, by name; see http/metrics.c. */
struct backend_metrics {
    uint64_t messages_published;
    uint64_t payload_bytes_published;
    uint64_t publish_refused; /* 429, 503, 507. */
    uint64_t backlog_messages;
    uint64_t deliveries_in_flight;
    uint64_t attempts_succeeded;
    uint64_t attempts_failed;
    uint64_t deliveries_delivered;
    uint64_t deliveries_dead;
    uint64_t duplicates_possible; /* Deliveries marked as such. */
    uint64_t topics;
    uint64_t publishers;
    uint64_t publishers_untold; /* Beyond those told one by one. */
    uint64_t term;
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t last_index;
    uint64_t first_index;
    uint64_t leaderships;
    uint64_t leader; /* 0 or 1 */
    uint64_t leader_known;
    uint64_t ready;
    uint64_t writable;
    uint64_t log_bytes;
    uint64_t log_syncs;
    uint64_t log_sync_us;
    uint64_t log_written_bytes;
    uint64_t store_file_bytes;
    uint64_t store_reusable_bytes;
    uint64_t store_limit_bytes;
    uint64_t store_commits;
    uint64_t store_commit_us;
    uint64_t indexed_message_id;
    uint64_t scrub_completed_us; /* Wall clock; 0: never. */
    uint64_t scrub_bytes;
    uint64_t scrub_errors;
    uint64_t disk_free_bytes;
    uint64_t disk_reserve_bytes;
    uint64_t certificate_expires_s; /* For other nodes; 0: there is none. */
    uint64_t idempotency_keys;
    uint64_t idempotency_keys_limit;
    uint64_t proposals_waiting_bytes;
    uint64_t definitions_unapplied; /* 0 or 1 */
    uint64_t recovered;             /* Messages from origin hosts. */
    uint64_t recovery_hosts;
    uint64_t recovery_hosts_failing;
    uint64_t recovery_waiting;
    uint64_t log_warnings; /* Lines of the node's own log. */
    uint64_t log_errors;
    uint64_t log_silenced;
    const struct backend_halted *halted; /* At most BOUND_METRICS_PUBLISHERS. */
    uint32_t halted_count;
    struct process_figures process;
};

/* What went through within one step of time, and what waited at its end. */
struct backend_point {
    uint64_t at_ms; /* Its end. */
    uint64_t published;
    uint64_t delivered;
    uint64_t failed; /* Attempts. */
    uint64_t dead;   /* Deliveries given up, or in doubt. */
    uint64_t backlog;
};
/* Which points: those of everything, or of one publisher or topic. */
struct backend_stats_query {
    uint32_t step_seconds; /* 1 or 60. */
    uint32_t publisher_id; /* 0: not given. */
    struct slice topic;    /* By name; empty: not given. */
};
/* Points, oldest first: those of one part, then those of the other. Borrowed
 * until the next turn of the loop. */
struct backend_stats {
    uint32_t node_id;
    uint64_t since_ms; /* Before it this node was not running, or keeps no
                        * points. */
    struct {
        const struct backend_point *points;
        uint32_t count;
    } parts[2];
};

/* Something that happened, as http_server_event() tells it. */
struct backend_event {
    enum event_type type;
    uint64_t at_ms;     /* 0: now. */
    uint32_t id;        /* Of the topic, the publisher, the leading node (0:
                         * none is known). */
    struct slice topic; /* Its name; empty: it is about no topic. */
    const char *action; /* TOPIC, PUBLISHER, CIRCUIT: what was done. Static. */
    uint64_t dead;      /* DEAD: so many since the last such event. */
    uint64_t ambiguous;
    uint64_t count; /* MESSAGES: so many came since the last such event, with
                     * ids in this range; so may others' be. */
    uint64_t first_id;
    uint64_t last_id;
    uint64_t term;              /* LEADER */
    struct backend_point point; /* STATS */
};

/* How new what is read must be. */
enum backend_consistency {
    /* Nothing newer was acknowledged anywhere when the read began: only a
     * leader can say so. */
    BACKEND_LINEARIZABLE,
    /* What this node has, at once: without a leader, without waiting. What
     * only the leader's delivery knows is not told then, so that the answer is
     * the same wherever it comes from. */
    BACKEND_LOCAL,
};

struct backup;

/* What is of one topic. */
enum backend_thing { THING_PUBLISHER, THING_MESSAGE, THING_REPLAY };

struct backend {
    void *context;

    /* id (of the first), count. Errors: ERR_NOT_FOUND on `topic`,
     * ERR_BUSY (429), ERR_UNAVAILABLE (503), ERR_NO_SPACE (507),
     * ERR_UNKNOWN_OUTCOME (504); ERR_CONFLICT when the key was given with
     * another body (422). */
    void (*publish)(void *context, uint64_t ticket,
                    const struct backend_publish *publish);
    /* Each for itself: outcomes[count], in their order. The errors above that
     * concern all alike and leave nothing stored are told as those of the
     * whole. */
    void (*publish_each)(void *context, uint64_t ticket,
                         const struct backend_publish *publishes,
                         uint32_t count);

    /* id, topics[0]. ERR_EXISTS on `name`. */
    void (*topic_create)(void *context, uint64_t ticket,
                         const struct topic_options *options);
    /* topics[0]. ERR_NOT_FOUND. */
    void (*topic_get)(void *context, uint64_t ticket,
                      enum backend_consistency consistency, struct slice name);
    /* topics[0], as it is afterwards. ERR_NOT_FOUND; ERR_STALE: it is not what
     * `if_match` names. */
    void (*topic_change)(void *context, uint64_t ticket,
                         const struct backend_topic_change *change);
    /* ERR_NOT_FOUND; ERR_CONFLICT: it has publishers, or messages that wait,
     * and is not forced; ERR_STALE as above. */
    void (*topic_delete)(void *context, uint64_t ticket, struct slice name,
                         bool force, struct slice if_match);
    /* topics[count], ascending by id. */
    void (*topic_list)(void *context, uint64_t ticket,
                       enum backend_consistency consistency,
                       const struct backend_page *page);

    /* What delivery would refuse to do, of those options that are not empty:
     * how many faults. At once. */
    uint32_t (*publisher_faults)(
        void *context, const struct publisher_options *options,
        struct backend_fault ret_faults[BACKEND_FAULTS_MAX]);
    /* id, publishers[0]. ERR_NOT_FOUND on `topic`, ERR_EXISTS on `target`. */
    void (*publisher_create)(void *context, uint64_t ticket,
                             const struct backend_publisher_create *create);
    /* publishers[count]; publisher_page. `limited` and `now_ms` of the query
     * are filled in behind the port. ERR_NOT_FOUND on `topic`. */
    void (*publisher_list)(void *context, uint64_t ticket,
                           enum backend_consistency consistency,
                           const struct publisher_query *query);
    /* publishers[0]. ERR_NOT_FOUND. */
    void (*publisher_get)(void *context, uint64_t ticket,
                          enum backend_consistency consistency, uint32_t id);
    /* This and the next three return ERR_STALE if `if_match` does not match. */
    /* With `if_settled`, ERR_CONFLICT: it has a backlog. */
    void (*publisher_delete)(void *context, uint64_t ticket, uint32_t id,
                             bool if_settled, struct slice if_match);
    /* These four: publishers[0], as it is afterwards. ERR_NOT_FOUND. */
    /* ERR_EXISTS on `target`; ERR_INVALID on a field, with words; ERR_STALE as
     * above. */
    void (*publisher_change)(void *context, uint64_t ticket,
                             const struct backend_publisher_change *change);
    void (*publisher_pause)(void *context, uint64_t ticket, uint32_t id,
                            bool paused, struct slice reason,
                            struct slice if_match);
    /* A new secret; the old one signs beside it for a while. */
    void (*publisher_rotate)(void *context, uint64_t ticket, uint32_t id,
                             struct slice if_match);
    /* Sends the message now, as a test; attempt. ERR_BUSY. */
    void (*publisher_test)(void *context, uint64_t ticket, uint32_t id,
                           const struct message *message);
    /* failures[count], most attempts first; since_ms. ERR_NOT_FOUND. */
    void (*publisher_errors)(void *context, uint64_t ticket,
                             enum backend_consistency consistency, uint32_t id);

    /* messages[0], replicas; explanations of its first
     * BOUND_EXPLAINED deliveries, in their order. ERR_NOT_FOUND. */
    void (*message_get)(void *context, uint64_t ticket,
                        enum backend_consistency consistency, uint64_t id);
    /* messages[count] in their order; next, cut, searched_ms.
     * ERR_NOT_FOUND on `topic` or `publisher`. */
    void (*message_list)(void *context, uint64_t ticket,
                         enum backend_consistency consistency,
                         const struct backend_search *search);
    /* explanations[0]. ERR_NOT_FOUND. */
    void (*message_explain)(void *context, uint64_t ticket,
                            enum backend_consistency consistency, uint64_t id,
                            uint32_t publisher_id);
    /* outgoing: what the target would get now. ERR_NOT_FOUND. */
    void (*message_request)(void *context, uint64_t ticket,
                            enum backend_consistency consistency, uint64_t id,
                            uint32_t publisher_id);
    /* Sends it again, or never (at this publisher; 0: at all): what
     * message_get gives, as it is afterwards. ERR_NOT_FOUND; ERR_CONFLICT with
     * words. */
    void (*message_retry)(void *context, uint64_t ticket, uint64_t id,
                          uint32_t publisher_id);
    void (*message_discard)(void *context, uint64_t ticket, uint64_t id,
                            uint32_t publisher_id);

    /* replays[1]; with dry_run messages[count] as a sample, `id` in all, and
     * incomplete. ERR_NOT_FOUND; ERR_CONFLICT with words. */
    void (*replay_start)(void *context, uint64_t ticket,
                         const struct backend_replay *replay);
    /* replays. */
    void (*replay_list)(void *context, uint64_t ticket,
                        enum backend_consistency consistency,
                        const struct replay_query *query);
    /* replays[1]. ERR_NOT_FOUND. */
    void (*replay_get)(void *context, uint64_t ticket,
                       enum backend_consistency consistency, uint32_t id);
    /* The same, as it is afterwards. ERR_NOT_FOUND. */
    void (*replay_cancel)(void *context, uint64_t ticket, uint32_t id);

    /* tokens[0]; `secret` is the token, which is never told again. The id and
     * the digest are made here. ERR_EXISTS on `name`; ERR_CONFLICT with words.
     * When it is answered every member that can be reached knows the token;
     * and none knows it any more, when it is revoked. */
    void (*token_create)(void *context, uint64_t ticket,
                         const struct token *token);
    /* ERR_NOT_FOUND; ERR_CONFLICT with words. */
    void (*token_revoke)(void *context, uint64_t ticket, struct slice name);
    /* tokens[count]: those of the cluster, ascending by id. */
    void (*token_list)(void *context, uint64_t ticket,
                       enum backend_consistency consistency,
                       const struct backend_page *page);
    /* audit. */
    void (*audit_list)(void *context, uint64_t ticket,
                       enum backend_consistency consistency,
                       const struct audit_query *query);

    /* history. */
    void (*history_list)(void *context, uint64_t ticket,
                         enum backend_consistency consistency,
                         const struct history_query *query);

    /* Gives leadership to this node (0: any other), after what is being
     * delivered has ended. Errors: ERR_NOT_FOUND on `to`, ERR_BUSY. */
    void (*transfer)(void *context, uint64_t ticket, uint32_t to);

    /* Invites a node that is in no cluster (id 0: whichever it is), and answers once
     * it is a learner. Errors: ERR_EXISTS and ERR_INVALID on `raft`, ERR_EXISTS on
     * `id`; ERR_CONFLICT and ERR_UNKNOWN_OUTCOME with words. */
    void (*member_add)(void *context, uint64_t ticket, uint32_t node_id,
                       struct slice raft_address);
    /* Errors: ERR_NOT_FOUND; ERR_CONFLICT with words. */
    void (*member_remove)(void *context, uint64_t ticket, uint32_t node_id);

    /* Whether another node leads, so that what only the leader can do must be
     * sent on. At once. */
    bool (*must_forward)(void *context);
    /* Sends an encoded request on (http/forward.h). `forwarded`. Errors:
     * ERR_UNAVAILABLE (certainly not done), ERR_UNKNOWN_OUTCOME. */
    void (*forward)(void *context, uint64_t ticket, struct slice request);

    /* Who asks for the next operation under a ticket, and in which request;
     * borrowed until that operation's call returns. */
    void (*asked_by)(void *context, const struct author *author);
    /* Who presents this token (data NULL: a request without one). At once;
     * borrowed until the operation's caller returns to the loop. False: nobody
     * whom we know; with `data` NULL, that a token is needed. NULL: all are
     * anonymous. */
    bool (*authenticate)(void *context, struct slice token,
                         struct backend_caller *ret_caller);
    /* Whether a caller of whom another member says that it is this one may
     * still be. A member is believed, save for tokens of the store, of which
     * this node, which leads, knows better. The same of an anonymous one. */
    bool (*recognize)(void *context, const struct backend_caller *caller);
    /* Makes a session for the holder of a token: a text that stands for it until
     * the session is over or the token revoked, on every node that knows both
     * the token and the cluster secret. False: the token is none of ours. At
     * once; NULL: there are no sessions. */
    bool (*session_make)(void *context, struct slice token,
                         char ret_text[BACKEND_SESSION_SIZE]);
    /* Whose session it is, as authenticate() tells it. False: nobody's, or it is
     * over. */
    bool (*session_caller)(void *context, struct slice session,
                           struct backend_caller *ret_caller);
    /* The cluster's id as text, at once; empty: not known yet. */
    void (*cluster_id)(void *context, char ret_text[BACKEND_CLUSTER_ID_SIZE]);
    /* topics[0]: that of a publisher, a message or a replay. ERR_NOT_FOUND. */
    void (*topic_of)(void *context, uint64_t ticket,
                     enum backend_consistency consistency,
                     enum backend_thing thing, uint64_t id);

    /* The whole state of this node as one stream (storage/copy.h). `ready` is called
     * when there is something again after backup_take() had nothing. ERR_BUSY. */
    int (*backup_open)(void *context, void (*ready)(void *reader), void *reader,
                       struct backup **ret_backup);
    /* Exchanges the buffer for the next part; length 0: it is not there yet.
     * ERR_END; another error, with words: the backup has failed. */
    int (*backup_take)(struct backup *backup, struct encoder *part,
                       struct error *error);
    void (*backup_close)(struct backup *backup);

    /* At once. */
    const struct id_spaces *(*id_spaces)(void *context);
    void (*status)(void *context, struct backend_status *ret_status);
    /* 0 or ERR_NOT_FOUND. */
    int (*stats)(void *context, const struct backend_stats_query *query,
                 struct backend_stats *ret_stats);
    /* The name of the publisher's topic; empty: there is none. Borrowed until
     * the loop turns. */
    struct slice (*publisher_topic)(void *context, uint32_t publisher_id);
    /* Where a publisher sends; empty: there is none. */
    struct slice (*publisher_target)(void *context, uint32_t publisher_id);
    /* metrics, and the first publishers[count] with activities as this node
     * knows them; none when the store cannot be read now. */
    void (*metrics)(void *context, uint64_t ticket);
};

#endif
