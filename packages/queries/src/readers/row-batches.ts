/**
 * Streams the rows of a query from its child process (a _reader_), fetching one batch of lines whenever the consumer
 * asks for more. However the stream ends, the query's job is finished, which frees the process for other work.
 */
import type { Job } from "./job.ts";
import type { Reader } from "./reader.ts";

/**
 * A generator that was never started runs no `finally` block. Its `next` and `return` are therefore wrapped, so that
 * the process is freed even if the consumer stops before reading anything.
 */
export function streamBatches(reader: Reader, job: Job): AsyncGenerator<string, void, void> {
  const batches = readBatches(reader, job);
  let hasBegun = false;
  const originalNext = batches.next.bind(batches);
  const originalReturn = batches.return.bind(batches);
  batches.next = async () => {
    hasBegun = true;
    return originalNext();
  };
  batches.return = async (value) => {
    if (!hasBegun) {
      reader.cancel();
      job.finish();
    }
    hasBegun = true;
    return originalReturn(value);
  };
  return batches;
}

async function* readBatches(reader: Reader, job: Job): AsyncGenerator<string, void, void> {
  let isLast = false;
  try {
    while (!isLast) {
      const reply = await reader.ask({ kind: "next" });
      if (reply.kind !== "rows") return;
      isLast = reply.isLast;
      if (reply.lines !== "") yield reply.lines;
    }
  } finally {
    if (!isLast) reader.cancel();
    job.finish();
  }
}
