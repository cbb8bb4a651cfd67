/** The thread's side of an `RpcWorker`: handles one request at a time, and returns an error's code when it throws. */
import { parentPort } from "node:worker_threads";
import { must } from "@patina/base";
import { waitForFarAddresses } from "../far-addresses.js";
import { replyTo } from "./reply.js";

/** Answers requests of the thread's owner from now on. */
export function answer<Request>(perform: (request: Request) => unknown): void {
  waitForFarAddresses();
  const port = must(parentPort, "a parent thread");
  let last = Promise.resolve();
  port.on("message", ({ ticket, request }: { ticket: number; request: Request }) => {
    last = last.then(async () => port.postMessage(await replyTo(ticket, () => perform(request))));
  });
}
