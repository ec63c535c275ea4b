#include "client_pool.h"

#include "base/list.h"
#include "base/memory.h"
#include "client_internal.h"

#include <stdlib.h>

struct member {
    SLIST_ENTRY(member) link; /* Links the idle members. */
    struct client *client;
    char *body;
    const void *context;
};

struct client_pool {
    const struct invocation *invocation;
    CURLM *multi;
    SLIST_HEAD(, member) idle;
    unsigned in_flight;
};

static struct member *member_new(struct client_pool *pool)
{
    struct member *member = memory_new_zeroed(1, sizeof *member);
    member->client = client_new(pool->invocation);
    return member;
}

struct client_pool *client_pool_new(const struct invocation *invocation)
{
    struct client_pool *pool = memory_new_zeroed(1, sizeof *pool);
    pool->invocation = invocation;
    SLIST_INIT(&pool->idle);
    /* Creating a client checks the flags, so errors show before the first request. */
    struct member *first = member_new(pool);
    SLIST_INSERT_HEAD(&pool->idle, first, link);
    pool->multi = curl_multi_init();
    return pool;
}

/* Waits for the requests in flight, so that none takes effect after the program has ended. */
void client_pool_free(struct client_pool *pool)
{
    struct pool_answer late;
    struct member *member;
    while (client_pool_take(pool, &late))
        ;
    curl_multi_cleanup(pool->multi);
    while ((member = SLIST_FIRST(&pool->idle)) != NULL) {
        SLIST_REMOVE_HEAD(&pool->idle, link);
        client_free(member->client);
        free(member->body);
        free(member);
    }
    free(pool);
}

void client_pool_send(struct client_pool *pool, const struct client_request *request,
                      const void *context)
{
    struct member *member = SLIST_FIRST(&pool->idle);
    if (member != NULL)
        SLIST_REMOVE_HEAD(&pool->idle, link);
    else
        member = member_new(pool);
    struct client_request kept = *request;
    free(member->body);
    member->body = memory_new(request->body.length + 1);
    if (request->body.length > 0)
        memcpy(member->body, request->body.data, request->body.length);
    kept.body = slice_of(member->body, request->body.length);
    member->context = context;
    CURL *easy = client_begin(member->client, &kept);
    curl_easy_setopt(easy, CURLOPT_PRIVATE, member);
    curl_multi_add_handle(pool->multi, easy);
    pool->in_flight++;
}

static void finish(struct client_pool *pool, const struct CURLMsg *message, struct pool_answer *ret)
{
    struct member *member;
    CURLcode code = message->data.result;
    curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &member);
    curl_multi_remove_handle(pool->multi, message->easy_handle);
    pool->in_flight--;
    SLIST_INSERT_HEAD(&pool->idle, member, link);
    *ret = (struct pool_answer){.client = member->client,
                                .answer = client_end(member->client, code),
                                .context = member->context};
}

bool client_pool_take(struct client_pool *pool, struct pool_answer *ret)
{
    int count;
    while (pool->in_flight > 0) {
        const struct CURLMsg *message = curl_multi_info_read(pool->multi, &count);
        if (message != NULL && message->msg == CURLMSG_DONE) {
            finish(pool, message, ret);
            return true;
        }
        curl_multi_perform(pool->multi, &count);
        if (count == (int)pool->in_flight)
            curl_multi_poll(pool->multi, NULL, 0, 1000, NULL);
    }
    return false;
}
