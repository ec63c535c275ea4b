/* link_internal.h - what link.c and link_loss.c share. */
#ifndef POSTOFFICE_TESTS_SIM_LINK_INTERNAL_H
#define POSTOFFICE_TESTS_SIM_LINK_INTERNAL_H

#include "link.h"
#include "world.h"

/* A link's request. It lives as long as the simulation's run. */
struct request {
    uint32_t number;
    struct node *sender;
    uint64_t boot;
    struct delivery_send sends[CHUNK_MAX];
    uint32_t count;
    bool has_lines;
    struct link_head head;
    struct encoder body;
    uint64_t index; /* The index of the last log entry that the sending node had applied. */
    uint64_t started_ms;
    bool was_undecided[CHUNK_MAX];
    bool was_doubtful[CHUNK_MAX];
    bool refused[CHUNK_MAX];
    bool ended;
    bool is_denied; /* Its sender has heard that it was not stored. */
};

struct link {
    struct world site;
    struct world centre;
    struct request **requests;
    size_t count;
    size_t capacity;
    struct request *filling;
    /* Which copies of each message the receiving cluster has stored, by publisher and position. Bit
     * 0 is the original delivery, and bit n is the copy from the replay with id n. */
    uint64_t stored[PUBLISHERS_MAX + 1][POSITIONS_MAX + 1];
    /* The last request that has brought each message, by publisher and position. */
    const struct request *stored_by[PUBLISHERS_MAX + 1][POSITIONS_MAX + 1];
    /* For each publisher, the highest position that has arrived, not counting replays and manual
     * retries. */
    uint64_t last[PUBLISHERS_MAX + 1];
    /* The sender's log index at each message's last delivery, by publisher and position. It shows
     * whether the link's target was changed after that delivery. */
    uint64_t sent_index[PUBLISHERS_MAX + 1][POSITIONS_MAX + 1];
    struct encoder taken; /* The numbers of the requests that the centre has stored, in order. */
    bool has_lost;
};

/* Returns the name of the topic in which the receiving cluster stores this link's messages. */
const char *link_topic_of(uint32_t publisher_id);
/* Makes a copy of the request arrive at the receiving cluster after `ms` of simulated time. */
void link_carry(struct link *link, struct request *request, uint64_t ms);
void link_run_both(struct link *link, uint64_t ms);
void link_settle_both(struct link *link);

/* Tests the recovery from a loss: sets the receiving cluster back to an earlier state, and checks
 * what the sending cluster sends again. Call it once the simulation is idle. */
void link_lose(struct link *link);

#endif
