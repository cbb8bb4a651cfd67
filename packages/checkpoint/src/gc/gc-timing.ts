/**
 * The time limits that let members delete old checkpoints without a lock. The danger is that an upload reuses an
 * existing chunk just as garbage collection deletes it. Objects are therefore first marked (put on a trash list), and
 * only swept (deleted) a day later. All times are measured by the store's clock, from the moment when the list was
 * written:
 *
 *     0 h              24 h                          96 h                  144 h
 *     marked           any member may sweep          no new sweep starts   the list is deleted
 *
 * - An upload that began before the list was written finishes within 12 h or not at all. The sweep therefore sees the
 *   new checkpoint, and keeps its chunks (the objects that hold its data).
 * - An upload that began later never reuses a marked chunk, because a chunk's name includes the day of its upload, and
 *   marked chunks are at least a day old.
 * - A sweep stops after 12 h, so none is still running when the list is deleted.
 */
const HOUR_MS = 3_600_000;

/** The minimum age at which an unreferenced object is marked, and also the minimum time from marking to deletion. */
export const GRACE_MS = 24 * HOUR_MS;
/** The longest time from an upload's first request to the publication of its manifest. */
export const UPLOAD_MS_MAX = GRACE_MS / 2;
export const SWEEP_UNTIL_MS = 96 * HOUR_MS;
export const SWEEP_MS_MAX = 12 * HOUR_MS;
export const TRASH_FOR_MS = 144 * HOUR_MS;
/** How long a claim is kept. A claim reserves a job, such as today's pruning, for one member, and must outlast it. */
export const CLAIMS_FOR_MS = 48 * HOUR_MS;
/**
 * A pin, which protects a checkpoint during a restore, expires at this age. The restore renews it three times as often.
 */
export const PIN_FOR_MS = HOUR_MS;
/**
 * The most objects that one run marks. The next run continues with the rest. A list of this length takes about 10 MB.
 */
export const MARKED_MAX = 100_000;
