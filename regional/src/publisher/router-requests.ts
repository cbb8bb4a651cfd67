/**
 * One agent in each region, the publisher, keeps the routers' index of the region's apps up to date. Its state machine
 * does no I/O: it asks for a request with an effect, and is told the outcome with an input. For each such effect, this
 * file defines the HTTP call and those inputs. An effect's `to` is a position in the list of routers.
 */
import type { PublisherEffect, PublisherInput, PublishedHeartbeat } from "@patina/publisher";
import type { GlobalClient } from "./global-client.ts";

export interface RouterRequest<T> {
  readonly send: () => Promise<T>;
  /** Returns undefined if the state machine need not hear of a success. */
  readonly onAnswer: (answer: T) => PublisherInput | undefined;
  readonly onFailure: PublisherInput;
  readonly failureMessage: string;
}

type Effect<Kind> = Extract<PublisherEffect, { kind: Kind }>;

export function publishRequest(client: GlobalClient, { to, rows }: Effect<"send">): RouterRequest<void> {
  return {
    send: () => client.publish(to, rows),
    onAnswer: () => ({ kind: "sent" }),
    onFailure: { kind: "send-failed" },
    failureMessage: "summary rows could not be published yet",
  };
}

export function heartbeatRequest(client: GlobalClient, { to, beat }: Effect<"heartbeat">): RouterRequest<void> {
  return {
    send: () => client.heartbeat(to, beat),
    onAnswer: () => undefined,
    onFailure: { kind: "heartbeat-failed", to },
    failureMessage: "the heartbeat did not arrive",
  };
}

/** An audit reads the checksums or the rows of the region's part of the index, to compare them with its apps. */
export function auditRequest(
  client: GlobalClient,
  effect: Effect<"read-sums" | "read-index">,
): RouterRequest<PublisherInput> {
  return {
    send: async () => {
      if (effect.kind === "read-sums") return { kind: "sums", sums: await client.readSums(effect.to, effect.count) };
      return { kind: "index", rows: await client.readIndex(effect.to, effect.parts) };
    },
    onAnswer: (input) => input,
    onFailure: { kind: "index-failed" },
    failureMessage: "the index could not be audited",
  };
}

/** Reads the age and the sender of the region's last heartbeat at a router. The state machine calls them `standing`. */
export function lastHeartbeatRequest(
  client: GlobalClient,
  { to }: Effect<"read-standing">,
): RouterRequest<PublishedHeartbeat | undefined> {
  return {
    send: () => client.readLastHeartbeat(to),
    onAnswer: (standing) => ({ kind: "standing", standing }),
    onFailure: { kind: "standing-failed", to },
    failureMessage: "cannot read this region's entries from the global tier",
  };
}
