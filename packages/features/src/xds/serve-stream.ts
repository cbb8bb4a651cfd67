/**
 * Serves the authenticated stream on which one Envoy or gRPC client receives its endpoint lists over xDS. This file
 * does the I/O, and a `Conversation` decides what to send. Responses are written after each request, when an endpoint
 * list changes (`onDue`), and when a full stream has drained. The client's problems are logged and counted in metrics.
 */
import type { ServerHttp2Stream } from "node:http2";
import { type Caller, rightMissing } from "@patina/api";
import { asAppError, matchesApp } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { systemClock } from "@patina/view-io";
import { newNodeId } from "@patina/system";
import type { Counter, Gauge } from "@prometheus-io/client";
import type { Assignments } from "./assignments.ts";
import { Conversation } from "./conversation.ts";
import { framed, FrameReader } from "./frames.ts";
import { finish, HEAD, refuse } from "./grpc-status.ts";
import { decodeRequest } from "./messages.ts";

/** The most warnings that are logged for one stream. Further problems are only counted in the metrics. */
const WARNINGS_MAX = 10;

export interface Monitoring {
  readonly log: Daemon["log"];
  readonly meters: Readonly<Record<"clients" | "refusing", Gauge> & Record<"refused" | "unserved", Counter>>;
}

interface StreamContext extends Monitoring {
  /** The endpoint lists, which all streams share. */
  readonly assignments: Assignments;
  readonly caller: Caller;
  /** Identifies the caller, so that limits can be divided fairly between callers. */
  readonly share: string;
  /** The client's address. */
  readonly from: string | undefined;
}

export function serveStream(context: StreamContext, stream: ServerHttp2Stream): void {
  const { assignments, caller, share, from, meters, log } = context;
  if (stream.destroyed) return;
  let warnings = 0;
  let wasRefusing = false;
  const warn = (about: object, text: string): void => {
    if (warnings++ < WARNINGS_MAX) log.warn({ client: conversation.node, from, ...about }, text);
  };
  const send = (): void => {
    while (stream.writable && !stream.writableNeedDrain) {
      const response = conversation.takeNextResponse();
      if (response === undefined) return;
      stream.write(framed(response));
    }
  };
  // The random id prefixes the versions of this stream's responses, so that they differ from those of earlier streams.
  const conversation = new Conversation(newNodeId(), {
    assignments,
    clock: systemClock,
    share,
    onDue: send,
    assertMayAsk: (app) => {
      if (caller.apps !== undefined && !matchesApp(caller.apps, app))
        throw rightMissing(caller, { right: "discover", app });
    },
    onRefusal: (type, reason) => {
      meters.refused.inc();
      warn({ type, reason }, "an xDS client has refused an update, and keeps its old one");
    },
    onUnserved: (app, { code, message }) => {
      meters.unserved.inc();
      warn({ app, code, reason: message }, "an xDS client gets no machines for a name");
    },
  });
  // The gauge counts the clients that have rejected their last update, so it moves only when this client's state
  // changes.
  const noteRefusing = (isRefusing: boolean): void => {
    meters.refusing.inc(Number(isRefusing) - Number(wasRefusing));
    wasRefusing = isRefusing;
  };
  const reader = new FrameReader();
  const onData = (chunk: Buffer): void => {
    try {
      for (const message of reader.take(chunk)) conversation.handleRequest(decodeRequest(message));
      noteRefusing(conversation.isRefusing);
      send();
    } catch (thrown) {
      refuse(stream.removeListener("data", onData), asAppError(thrown));
    }
  };
  stream.respond(HEAD, { waitForTrailers: true });
  meters.clients.inc();
  stream.on("data", onData).on("drain", send);
  stream.once("end", () => finish(stream, { "grpc-status": "0" }));
  stream.once("close", () => {
    meters.clients.dec();
    noteRefusing(false);
    conversation.end();
  });
}
