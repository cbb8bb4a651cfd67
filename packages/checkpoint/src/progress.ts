/**
 * The progress reports of taking, verifying and restoring a checkpoint. These operations can take minutes, so they call
 * back with their current phase and the number of bytes processed.
 */

export interface Progress {
  /**
   * Each operation goes through its phases in this order:
   *
   * - Taking: upload, publish, done.
   * - Verifying: verify.
   * - Restoring: fetch, check, prepare, sync, quarantine (moving the old data aside), publish, done.
   */
  readonly phase: "upload" | "verify" | "fetch" | "check" | "prepare" | "sync" | "quarantine" | "publish" | "done";
  /** The number of bytes processed so far, out of `total`. */
  readonly done: number;
  readonly total: number;
}

export type OnProgress = (progress: Progress) => void;

export const ignoreProgress: OnProgress = () => undefined;
