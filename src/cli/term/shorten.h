/* shorten.h - shortens names so that they can still be told apart.
 *
 * URLs often have the same beginning or the same end. All names of a column are cut at the same
 * place, which is chosen so that as few as possible become equal:
 *
 *     https://shop.example.com/hooks/crm       https://sh…hooks/crm
 *     https://shop.example.com/hooks/erp       https://sh…hooks/erp
 *
 * The texts must be escaped already (terminal.h). Thread: any. */
#ifndef POSTOFFICE_CLI_SHORTEN_H
#define POSTOFFICE_CLI_SHORTEN_H

#include "base/codec.h"

/* The parts that are kept of a text that is too wide. */
struct shortening {
    size_t skip; /* Columns that are left out at the beginning. */
    size_t head; /* Columns that are kept after those. */
    size_t tail; /* Columns that are kept at the end. */
};

struct shortening shorten_choose(const struct encoder *texts, size_t count, size_t stride,
                                 size_t width);
/* Works like shorten_choose() for URLs without a scheme, and prefers to keep their hosts. */
struct shortening shorten_choose_target(const struct encoder *texts, size_t count, size_t stride,
                                        size_t width);
/* Appends the text, shortened if it is wider than `width`. */
void shorten_add(struct encoder *out, struct slice text, const struct shortening *how,
                 size_t width);

#endif
