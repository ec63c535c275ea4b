/* members_file.h - DIR/members: this node's id, and the members that could send it a snapshot. A
 * node needs that when its log and its vote cannot be read.
 *
 * It is an address file (address_file.h) whose first line is the node's id. Version 0.2.0 left that
 * line empty. Thread: any; it waits for the disk. */
#ifndef POSTOFFICE_HOME_MEMBERS_FILE_H
#define POSTOFFICE_HOME_MEMBERS_FILE_H

#include "src/datadir/address_file.h"

#include <stdint.h>

struct members_file {
    uint32_t node_id;           /* This node's id; 0: the file does not say. */
    struct address_file others; /* The other members; empty if this node is the only voter. */
};

/* Returns false, and an empty *ret, if there is no file that can be read. */
bool members_file_read(const struct data_dir *dir, struct members_file *ret);
int members_file_write(const struct data_dir *dir, const struct members_file *file,
                       struct error *error);

#endif
