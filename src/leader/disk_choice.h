/* disk_choice.h - what a leader does when disks are full. Pure logic.
 *
 * A member whose disk is full takes no further log sooner or later. So messages are accepted only
 * while a majority of the voters has room: else all would stop, the deliveries included. And a
 * leader without room gives way to a voter that has some:
 *
 *     this leader  full ------------------------------> leaves
 *     the others   full | some | as much as the reserve  may take over
 *
 * What lies between the two keeps leadership from going back and forth. */
#ifndef POSTOFFICE_LEADER_DISK_CHOICE_H
#define POSTOFFICE_LEADER_DISK_CHOICE_H

#include <stdbool.h>
#include <stdint.h>

struct disk_voter {
    uint32_t node_id;
    bool answers; /* It is reached, and has reported lately. */
    bool full;
    uint64_t room_bytes; /* For further messages; 0: full, or not known. */
    uint64_t reserve_bytes;
    uint64_t left_bytes; /* Until its store can take nothing more. */
    uint64_t applied_index;
};

struct disk_choice {
    bool too_few;           /* Leader and others with room are no majority. */
    uint32_t next_id;       /* Who is to lead; 0: nobody else. */
    uint64_t left_bytes;    /* The leader and a majority have so much, ... */
    uint64_t applied_index; /* ... and have applied this entry; 0: no majority answers. */
};

/* All voters, among them the leader, `own_id`. */
struct disk_choice disk_choose(const struct disk_voter *voters, unsigned count, uint32_t own_id);

struct disk_member {
    bool voter;
    bool current;         /* It has reported lately, and needs no snapshot. */
    uint64_t total_bytes; /* 0: it has never reported. */
    uint64_t free_bytes;
    uint64_t reserve_bytes;
    uint64_t store_bytes; /* The store's file. */
};

/* Returns how much the store may take of the smallest disk; UINT64_MAX: no disk is known. A file cannot
 * shrink, so a disk allows at least the file that it has, unless a smaller store would let a majority
 * accept messages. A member that is not current counts with its whole disk. */
uint64_t disk_smallest(const struct disk_member *members, unsigned count);

#endif
