/**
 * Reads the streamed body of a bulk load. The body may have any length, so the timeout applies to each chunk. Without
 * it, a stalled client would keep occupying one of the agent's few concurrent loads.
 */
import { AppError } from "@patina/base";
import type { Context } from "hono";

const CUT_OFF_HINT = "Send the lines after the last committed line again.";

/** Yields the body's chunks. Throws `load-cut-off` if none arrives for `idleMs`, or if the client disconnects. */
export async function* bodyChunks(c: Context, idleMs: number): AsyncGenerator<Uint8Array, void, void> {
  const reader = c.req.raw.body?.getReader();
  // The reader is only released, because cancelling it would close the connection before the response is sent.
  try {
    for (;;) {
      const next = reader === undefined ? undefined : await withIdleTimeout(reader.read(), idleMs);
      if (next === undefined || next.done) return;
      yield next.value;
    }
  } finally {
    reader?.releaseLock();
  }
}

async function withIdleTimeout<T>(reading: Promise<T>, idleMs: number): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<never>((_, reject) => {
    const error = new AppError("load-cut-off", `the client sent nothing for ${idleMs / 1000} s`, {
      hint: CUT_OFF_HINT,
    });
    timer = setTimeout(() => reject(error), idleMs);
  });
  try {
    return await Promise.race([reading, timeout]);
  } catch (cause) {
    if (cause instanceof AppError) throw cause;
    throw new AppError("load-cut-off", "the client closed the connection", { cause, hint: CUT_OFF_HINT });
  } finally {
    clearTimeout(timer);
  }
}
