/* link_request.h - the body of POST /api/topics/{name}/link, by which one cluster, the *site*, passes
 * messages to another, the *centre*. On the wire it is in the gzip format.
 *
 *     body: head | line ...
 *     line: position u64 | replay u32 | flags u8 | length u32 | message record (command.h)
 *
 * A record has every field of a message, and its provenance. A link has one request under way at a
 * time. Its lines are either in the order of the site's topic, or all sent *again*: retried by hand
 * or replayed. link_mark.h says what the centre stores.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_LINK_REQUEST_H
#define POSTOFFICE_STORAGE_MODEL_LINK_REQUEST_H

#include "id_space.h"
#include "provenance.h"

#define LINK_CONTENT_TYPE "application/vnd.postoffice.link"
enum { LINK_BEAT_SECONDS = 60 }; /* The `beat_seconds` of a link with the default options. */

struct link_head {
    bool test;      /* Nothing is to be stored. */
    bool again;     /* Its lines are out of order. */
    bool idle;      /* It has no lines, and no message waits. */
    bool rewinds;   /* The site was told that it is behind the mark, and still sends these. */
    bool continues; /* The publisher has delivered messages before. */
    /* These two are set only for a centre that has named its id space: older ones refuse them. */
    bool has_met; /* The centre has answered this link before. */
    bool lacks;   /* The site no longer has all of the loss that ends at `resent_upto`. */
    /* The site's id space, which a restore changes, and its topic and publisher. */
    uint64_t id_space;
    uint32_t topic_id;
    uint32_t publisher_id;
    uint32_t beat_seconds; /* The link is silent if no request follows within five times this;
 * UINT32_MAX: never. */
    uint64_t next;         /* Without `again`: the site is done with all positions below. */
    uint64_t acknowledged; /* The last position that the centre has taken; 0: not known. */
    uint64_t resent_upto;  /* The site replays the loss that ends here; 0: none. */
    bool
        centre_hashes; /* It is not sent: the centre has said that it knows `is_hashed` of lines. */
};

struct link_line {
    uint64_t position; /* In the site's topic. */
    uint32_t replay_id;
    bool doubt; /* An earlier request with it may have arrived. */
    /* It has its id space, from which the centre derives the origin id and its place's entry: those
     * do not compress. The encoder sets it. */
    bool is_brief;
    bool is_hashed; /* It is brief, and its origin id is a hashed public id. */
    /* The rest is set by link_line_next(). */
    int code; /* 0, or why the record cannot be decoded. */
    struct message message;
    struct provenance provenance;
    uint64_t fingerprint; /* It is the same each time that the site repeats the line. */
    /* It has left the centre's topic or a copy of it, and is not there (storage/query/link_echo.h). */
    bool is_foreign;
};

void link_head_encode(struct encoder *out, const struct link_head *head);
/* Removes the head from the front of the body. Errors: ERR_CORRUPT, ERR_VERSION. */
int link_head_next(struct slice *body, struct link_head *ret_head);

/* The site of a line. */
struct link_sender {
    uint64_t id_space;
    uint64_t message_space; /* That of the message: another one if it is older than a restore. */
    struct slice topic;
    uint64_t origins_from; /* The first id that gets an origin id of its own (provenance.h). */
    bool has_met;          /* As in the head: the centre takes brief lines. */
    bool is_hashed;        /* The message's public id is (id_space.h). */
    bool centre_hashes;    /* As in the head. */
};
/* Appends a line with its position, replay, doubt and message. `scratch` is emptied. */
void link_line_encode(struct encoder *out, const struct link_line *line,
                      const struct link_sender *sender, struct encoder *scratch);
/* Returns the size that a line with this message has at most. */
size_t link_line_size(const struct message *message);
/* Removes the next line from the body, and borrows from it. Completes a brief line in place, so that
 * both forms have one fingerprint. Errors: ERR_END; ERR_CORRUPT and
 * ERR_VERSION if no further line can be found. */
int link_line_next(struct slice *body, struct link_line *ret_line);

#endif
