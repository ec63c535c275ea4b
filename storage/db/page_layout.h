/* page_layout.h - the file of LMDB 0.9 (mdb.c).
 *
 * The newer of two meta pages has the roots of two trees: that of the free pages, and the main one,
 * whose records are the roots of the databases.
 *
 *     branch, leaf    header | offsets of the nodes | gap | nodes, up to the page's end
 *     node            header | key | in a leaf: the value, or the number of its overflow page
 *     overflow page   header | value, which goes on in the next pages
 *
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_PAGE_LAYOUT_H
#define POSTOFFICE_STORAGE_PAGE_LAYOUT_H

#include "storage/db/pages.h"

#include <assert.h>
#include <lmdb.h>

static_assert(MDB_VERSION_MAJOR == 0 && sizeof(size_t) == 8, "the layout of LMDB's pages");

enum { PAGE_BRANCH = 1, PAGE_LEAF = 2, PAGE_OVERFLOW = 4, PAGE_META = 8 };
enum { NODE_OVERFLOW = 1, NODE_DATABASE = 2 };
enum { META_PAGES = 2, PAGE_BYTES_MIN = 4096, PAGE_BYTES_MAX = 32768, DEPTH_MAX = 32 };

struct page_header {
    uint64_t number;
    uint16_t unused;
    uint16_t flags;
    union {
        struct {
            uint16_t gap_start;
            uint16_t gap_end;
        };
        uint32_t overflow_pages;
    };
};

struct node_header {
    /* The size of the value. In a branch page, `size` and `flags` together are the child's page
     * number. */
    uint32_t size;
    uint16_t flags;
    uint16_t key_size;
};

struct tree {
    uint32_t page_bytes; /* The size of a page. Only the tree of free pages has it. */
    uint16_t flags;
    uint16_t depth;
    uint64_t page_counts[3];
    uint64_t records;
    uint64_t root;
};

static inline uint64_t number_at(const uint8_t *bytes)
{
    uint64_t number;
    memcpy(&number, bytes, sizeof number);
    return number;
}

static inline uint64_t overflow_pages(const struct page_map *map, uint64_t value_bytes)
{
    return (sizeof(struct page_header) + value_bytes - 1) / map->page_bytes + 1;
}

struct node {
    struct node_header header;
    struct slice key;
    const uint8_t *data;
    size_t bytes; /* The space that the node takes in its page. */
};

static inline int node_count(const struct page_header *page)
{
    return (page->gap_start - (int)sizeof *page) / 2;
}

/* Returns false if the node does not lie within the page. */
static inline bool node_read(const struct page_header *page, size_t page_bytes, int index,
                             struct node *ret)
{
    const uint8_t *bytes = (const uint8_t *)page;
    size_t at = ((const uint16_t *)(page + 1))[index];
    if (at < page->gap_start || at + sizeof ret->header > page_bytes)
        return false;
    memcpy(&ret->header, bytes + at, sizeof ret->header);
    ret->bytes = sizeof ret->header + ret->header.key_size;
    if (page->flags == PAGE_LEAF)
        ret->bytes += ret->header.flags & NODE_OVERFLOW ? sizeof(uint64_t) : ret->header.size;
    ret->bytes += ret->bytes % 2;
    if (at + ret->bytes > page_bytes)
        return false;
    ret->key = slice_of(bytes + at + sizeof ret->header, ret->header.key_size);
    ret->data = ret->key.data + ret->key.length;
    return true;
}

/* Returns the page that a node of a branch leads to. */
static inline uint64_t node_child(const struct node *node)
{
    return (uint64_t)node->header.flags << 32 | node->header.size;
}

#endif
