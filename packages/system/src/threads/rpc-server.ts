/**
 * Runs inside a worker thread, and handles the parent thread's requests one at a time. Each reply has the result or the
 * error, and repeats the request's number (`ticket`), so that the parent can match the two.
 */
import { parentPort } from "node:worker_threads";
import { must } from "@patina/base";
import { raiseConnectAttemptTimeout } from "../connect-timeout.ts";
import { replyTo } from "./reply.ts";

/** Starts handling the parent thread's requests with `perform`. */
export function serveRequests<Request>(perform: (request: Request) => unknown): void {
  raiseConnectAttemptTimeout(); // Node's default is too short if this thread connects to another continent.
  const port = must(parentPort, "a parent thread");
  let previousRequest = Promise.resolve();
  port.on("message", ({ ticket, request }: { ticket: number; request: Request }) => {
    previousRequest = previousRequest.then(async () => port.postMessage(await replyTo(ticket, () => perform(request))));
  });
}
