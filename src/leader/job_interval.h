/* job_interval.h - limits scans that find no work to 1 % of the time.
 *
 * Only such scans make a maintenance job rest longer. Steps that did something do not count: a job
 * that rests longer the more it had to do would fall ever further behind.
 * Thread: plain data; the job's. */
#ifndef POSTOFFICE_LEADER_JOB_INTERVAL_H
#define POSTOFFICE_LEADER_JOB_INTERVAL_H

#include <stdbool.h>
#include <stdint.h>

/* Zero at the beginning of each round. */
struct job_interval {
    uint64_t idle_scan_us; /* Time of this round's scans that found nothing. */
};

void job_interval_add_scan(struct job_interval *interval, uint64_t took_us, bool found);
/* Returns the time until the next round, at least `ms_min`. */
uint64_t job_interval_ms(const struct job_interval *interval, uint64_t ms_min);

#endif
