/* clients.h - the clients that publish, and an operator.
 *
 * A client sends one request at a time to any node, and waits until a timeout. After an unknown
 * outcome it retries on another node: always if it has an idempotency key, and sometimes without
 * one, which may store the message twice. operator.c draws the operator's actions. */
#ifndef POSTOFFICE_TESTS_SIM_CLIENTS_H
#define POSTOFFICE_TESTS_SIM_CLIENTS_H

#include "workload.h"

#include <stddef.h>

struct node;
struct world;

enum { CLIENTS_MAX = 4, BATCH_COUNT_MAX = 4, SPECS_MAX = 9 };

enum action {
    ACTION_NONE, /* Idle. */
    ACTION_PUBLISH,
    ACTION_TOPIC,
    ACTION_PUBLISHER,
    /* The rest act on something that exists, or existed. */
    ACTION_UPDATE,
    ACTION_PAUSE,
    ACTION_RESUME,
    ACTION_DELETE,
    ACTION_UPDATE_TOPIC,
    ACTION_DELETE_TOPIC,
    ACTION_RETRY,
    ACTION_DISCARD,
    ACTION_RETRY_ALL, /* All in one state at one publisher. */
    ACTION_DISCARD_ALL,
    ACTION_REPLAY,
    ACTION_CANCEL,
    ACTION_ERASE,
};

struct client {
    struct world *world;
    uint32_t number;
    enum action action;
    uint32_t tries; /* Numbers the tries; it is never reset. */
    bool waiting;   /* For an answer to the last try. */
    bool uncertain; /* An earlier try may have been carried out. */
    /* The current action. */
    uint32_t topic; /* Its number, from 1. */
    uint64_t token; /* Of the first message. */
    uint32_t count;
    bool keyed;
    uint32_t publisher; /* Its id, or which one to create. */
    uint64_t message;   /* To retry, discard or erase. */
    enum delivery_state state;
    uint32_t replay;
    uint8_t filter;
    bool any_state;
    bool discards; /* The replay discards, once the feature level allows it. */
    bool force;
    uint32_t retention_seconds; /* 0: the node's default. */
    uint32_t finals;            /* Actions completed since the faults ended. */
};

struct clients {
    struct client clients[CLIENTS_MAX + 1]; /* The last is the operator. */
    uint32_t count;
    bool still; /* No client starts an action. */
    uint64_t next_token;
    uint32_t publishers_made;
    uint32_t updates;
    struct publisher_spec specs[SPECS_MAX]; /* By publisher id. */
};

void clients_start(struct world *world);
/* Lets an idle client publish messages of one key, for a script. */
void client_publish(struct client *client, uint32_t topic, uint32_t count, uint8_t key);
/* Returns whether no client waits, and each has published since the faults ended. */
bool clients_are_done(const struct world *world, char *text, size_t size);

#endif
