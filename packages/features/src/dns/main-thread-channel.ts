/**
 * The main thread's side of the message channel to the DNS thread. It passes the DNS thread's questions about names to
 * `NamePublisher`, and resolves machines' host names on that thread's behalf. It also sends a heartbeat every second,
 * from which the DNS thread can tell whether the main thread is stalled.
 */
import type { MessagePort } from "node:worker_threads";
import { everySeconds, type Stop } from "@patina/system";
import { type Lookup, type LookupTurn, lookUpInTurn } from "../host-names.js";
import type { AddressRewriter } from "../own-name.js";
import { NamePublisher, type PublisherOptions } from "./name-publisher.js";
import type { ToDnsThread, ToMainThread } from "./protocol.js";

export interface MainThreadChannelOptions extends Omit<PublisherOptions, "send"> {
  /** Looks up the machines that are registered by host name; by default with this host's resolver. */
  readonly lookup?: Lookup | undefined;
  /** Adjusts the resolved addresses so that other hosts can use them. */
  readonly forOthers?: AddressRewriter;
}

export function serveNames(port: MessagePort, options: MainThreadChannelOptions): Stop {
  const { lookup = lookUpInTurn, forOthers } = options;
  const send = (message: ToDnsThread): void => port.postMessage(message);
  const names = new NamePublisher({ ...options, send });
  // Sends the pending updates, and then a heartbeat. The order matters after a stall, because the DNS thread resumes
  // serving its cache at the heartbeat. The timers that invalidate names are overdue by then. `setImmediate` lets those
  // timers run first, so that the DNS thread does not serve invalid names.
  const beat = (): void =>
    void setImmediate(() => {
      names.flush();
      send({ kind: "heartbeat" });
    });
  const addressesOf = async (host: string, priority: LookupTurn): Promise<readonly string[]> => {
    const found = (await lookup(host, priority)).map(({ address }) => address);
    return forOthers?.(host, found) ?? found;
  };
  port.on("message", (message: ToMainThread) => {
    if (message.kind === "question") names.answer(message.question);
    // Clients are still querying these names, so they should stay cached.
    else if (message.kind === "in-use") names.noteInUse(message.keys);
    // The DNS thread suspects a stall. Call `beat` from a timer, as usual, so that it follows the overdue timers.
    else if (message.kind === "heartbeat-wanted") setTimeout(beat);
    else {
      // The remaining kind is `lookup`, a request to resolve a host name.
      void addressesOf(message.host, message.turn)
        .catch(() => undefined)
        .then((addresses) => send({ kind: "addresses", id: message.id, addresses }));
    }
  });
  const stopBeating = everySeconds(1, beat);
  return () => {
    stopBeating();
    names.close();
    port.close();
  };
}
