/** The thread's side of an `RpcWorker`: handles one request at a time, and returns an error's code when it throws. */
import { parentPort } from "node:worker_threads";
import { asAppError, type ErrorCode, must } from "@patina/base";

export type ThreadReply =
  | { readonly ticket: number; readonly ok: true; readonly result: unknown }
  | {
      readonly ticket: number;
      readonly ok: false;
      readonly code: ErrorCode;
      readonly message: string;
      readonly hint: string | undefined;
    };

/** Answers requests of the thread's owner from now on. */
export function answer<Request>(perform: (request: Request) => unknown): void {
  const port = must(parentPort, "a parent thread");
  let last = Promise.resolve();
  port.on("message", ({ ticket, request }: { ticket: number; request: Request }) => {
    last = last.then(async () => port.postMessage(await replyTo(ticket, () => perform(request))));
  });
}

async function replyTo(ticket: number, work: () => unknown): Promise<ThreadReply> {
  try {
    return { ticket, ok: true, result: await work() };
  } catch (thrown) {
    const { code, message, hint } = asAppError(thrown, "store-failed");
    return { ticket, ok: false, code, message, hint };
  }
}
