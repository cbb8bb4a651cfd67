/**
 * Combines abort signals, so that a request ends when either the user's signal or the client's own timeout fires. It
 * avoids `AbortSignal.any`: in Node before 22.12, a signal keeps an entry for every signal that was ever derived from
 * it, so a long-lived signal would leak memory with each call.
 */

/** All children of a signal share one listener, since Node warns about more than ten. */
const CHILDREN = new WeakMap<AbortSignal, { readonly all: Set<AbortController>; readonly onAbort: () => void }>();

/**
 * A controller that also aborts as soon as any of its parents does. Call `abort` or `release` when its work is done.
 */
export class LinkedController extends AbortController {
  readonly #parents: readonly AbortSignal[];

  constructor(...parents: readonly (AbortSignal | undefined)[]) {
    super();
    this.#parents = parents.filter((parent) => parent !== undefined);
    const aborted = this.#parents.find((parent) => parent.aborted);
    if (aborted === undefined) for (const parent of this.#parents) adopt(parent, this);
    else super.abort(aborted.reason);
  }

  override abort(reason?: unknown): void {
    this.release();
    super.abort(reason);
  }

  /** Detaches it from its parents, without aborting it. */
  release(): void {
    for (const parent of this.#parents) {
      const children = CHILDREN.get(parent);
      // The parent's listener is removed together with its last child.
      if (children?.all.delete(this) !== true || children.all.size > 0) continue;
      parent.removeEventListener("abort", children.onAbort);
      CHILDREN.delete(parent);
    }
  }
}

function adopt(parent: AbortSignal, child: AbortController): void {
  const children = CHILDREN.get(parent);
  if (children !== undefined) return void children.all.add(child);
  const all = new Set([child]);
  const onAbort = (): void => all.forEach((each) => each.abort(parent.reason));
  CHILDREN.set(parent, { all, onAbort });
  parent.addEventListener("abort", onAbort);
}

/** Waits for `ms`, or throws the signal's reason as soon as it aborts. */
export async function pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
  signal?.throwIfAborted();
  await new Promise<void>((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal?.addEventListener("abort", end);
  });
  signal?.throwIfAborted();
}
