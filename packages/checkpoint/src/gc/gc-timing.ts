/**
 * The times that make garbage collection safe without a lock. All are measured by the store's clock, from the moment a trash
 * list was written:
 *
 *     0 h              24 h                          96 h                  144 h
 *     marked           any member may sweep          no new sweep starts   the list is deleted
 *
 * - An upload that began before the mark publishes its manifest within 12 h or not at all, so the sweep sees that manifest.
 * - An upload that began after the mark uses other names: names have the upload's day, and marked objects are a day old (`upload.ts`).
 *   Agents of 0.2.0 and before read the trash lists instead, and reuse no object on them.
 * - A sweep stops after 12 h, so none is running any more when the list is deleted.
 */
const HOUR_MS = 3_600_000;

/** Unreferenced objects are marked only at this age, and marked ones are deleted only this long after the mark. */
export const GRACE_MS = 24 * HOUR_MS;
/** From an upload's first request to its manifest. */
export const UPLOAD_MS_MAX = GRACE_MS / 2;
export const SWEEP_UNTIL_MS = 96 * HOUR_MS;
export const SWEEP_MS_MAX = 12 * HOUR_MS;
export const TRASH_FOR_MS = 144 * HOUR_MS;
/** Longer than the longest period that members claim. */
export const CLAIMS_FOR_MS = 48 * HOUR_MS;
/** Pins older than this have expired. A restore renews its pin three times as often. */
export const PIN_FOR_MS = HOUR_MS;
/** Objects marked in one run at most; the next run continues. A list of this length takes some 10 MB. */
export const MARKED_MAX = 100_000;
