/**
 * A minimal gRPC server for xDS, the protocol through which Envoy and gRPC clients receive endpoint lists. It serves a
 * single streaming method, aggregated discovery, directly over HTTP/2. It authenticates each stream, and connects it to
 * a `Conversation`, which decides what to send.
 */
import { type IncomingHttpHeaders, performServerHandshake, type ServerHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { type Caller, type Lease, type Protocol, rightMissing } from "@patina/api";
import { AppError, asAppError, ERRORS, matchesApp } from "@patina/base";
import type { Daemon, ListenerAuth } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import { systemClock } from "@patina/view-io";
import { newNodeId } from "@patina/system";
import type { View } from "@patina/view";
import type { Counter, Gauge } from "prom-client";
import type { AddressRewriter } from "../own-name.js";
import { Assignments } from "./assignments.js";
import { Conversation } from "./conversation.js";
import { framed, FrameReader } from "./frames.js";
import { decodeRequest } from "./messages.js";

const METHOD = "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources";
/** The most streams on one connection. A client needs only one, and HTTP/2 rejects any beyond the limit. */
const STREAMS_MAX = 4;
/** A connection without a stream is closed after this time. */
const SILENT_MS = 10_000;
/** At shutdown, clients have this long to read why their streams are closing. */
const LAST_ANSWERS_MS = 200;
/** The most warnings that are logged for one stream. Further problems are only counted in the metrics. */
const WARNINGS_MAX = 10;
const HEAD = { ":status": 200, "content-type": "application/grpc" };
/** Maps HTTP status codes to gRPC status codes. */
const STATUS: Readonly<Record<number, number>> = { 400: 3, 401: 16, 403: 7, 413: 8, 429: 8 };
const UNAVAILABLE = 14;

export interface XdsParts {
  readonly forOthers?: AddressRewriter;
  readonly auth: ListenerAuth;
  readonly view: View;
  /** The worker's region. Undefined on a router. */
  readonly ownRegion?: string | undefined;
  readonly rules: EndpointRules;
  readonly log: Daemon["log"];
  readonly meters: Readonly<Record<"clients" | "refusing", Gauge> & Record<"refused" | "unserved", Counter>>;
}

export function xdsProtocol(parts: XdsParts): Protocol {
  const { view, rules, log, meters, forOthers } = parts;
  const onFault = (app: string, { code, message }: AppError): void => {
    meters.unserved.inc();
    log.warn({ app, code, reason: message }, "cannot update an app's endpoint list for xDS clients");
  };
  const assignments = new Assignments({
    view,
    rules,
    ownRegion: parts.ownRegion,
    clock: systemClock,
    onFault,
    forOthers,
  });
  const onConnection = (socket: Socket): void => {
    const session = performServerHandshake(socket, { settings: { maxConcurrentStreams: STREAMS_MAX } });
    let streams = 0;
    session.on("error", () => socket.destroy());
    session.setTimeout(SILENT_MS, () => streams === 0 && session.destroy());
    session.on("stream", (stream, headers) => {
      streams++;
      stream.on("error", () => stream.destroy()).once("close", () => streams--);
      admit(parts.auth, socket, stream, headers)
        .then(({ caller, share }) =>
          serveStream({ ...parts, assignments, caller, share, from: socket.remoteAddress }, stream),
        )
        .catch((thrown: unknown) => refuse(stream, asAppError(thrown)));
    });
  };
  return {
    onConnection,
    tls: { names: ["h2"], asksForCertificate: true, silentMs: SILENT_MS },
    lastAnswersMs: LAST_ANSWERS_MS,
    close: () => assignments.close(),
  };
}

async function admit(
  auth: ListenerAuth,
  socket: Socket,
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
): Promise<Lease> {
  if (headers[":path"] !== METHOD)
    throw new AppError("bad-request", `this listener has only the method ${METHOD}`, {
      hint: "Use `ads_config` with the `api_type` GRPC, as in ops/guide/integrate/xds.md.",
    });
  const request = {
    method: "POST",
    url: METHOD,
    // Skip the host check, because Envoy sends its own name for the cluster as the host. A web page cannot exploit
    // that, since browsers use HTTP/2 only with a valid certificate.
    host: undefined,
    origin: headers.origin,
    userAgent: headers["user-agent"],
    authorization: headers.authorization,
    certificate: socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined,
    from: socket.remoteAddress,
    to: socket.localAddress,
    socket,
    held: stream,
  };
  return auth.admit(request, { right: "discover", route: "xDS", checksApps: true });
}

interface Admitted extends XdsParts {
  readonly assignments: Assignments;
  readonly caller: Caller;
  readonly share: string;
  readonly from: string | undefined;
}

function serveStream({ assignments, caller, share, from, meters, log }: Admitted, stream: ServerHttp2Stream): void {
  if (stream.destroyed) return;
  let warnings = 0;
  let wasRefusing = false;
  const warn = (about: object, text: string): void => {
    if (warnings++ < WARNINGS_MAX) log.warn({ client: conversation.node, from, ...about }, text);
  };
  const send = (): void => {
    while (stream.writable && !stream.writableNeedDrain) {
      const response = conversation.next();
      if (response === undefined) return;
      stream.write(framed(response));
    }
  };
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
      for (const message of reader.take(chunk)) conversation.take(decodeRequest(message));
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

function refuse(stream: ServerHttp2Stream, { code, message, hint }: AppError): void {
  // gRPC wants `%` and everything but printable ASCII percent-encoded. Passing the text through a buffer first replaces
  // unpaired surrogates, on which `encodeURIComponent` would throw.
  const text = Buffer.from(`${code}: ${message}${hint === undefined ? "" : `. ${hint}`}`).toString();
  const status = String(STATUS[ERRORS[code].http] ?? UNAVAILABLE);
  finish(stream, { "grpc-status": status, "grpc-message": text.replaceAll(/[^ -$&-~]+/g, encodeURIComponent) });
}

function finish(stream: ServerHttp2Stream, trailers: Readonly<Record<string, string>>): void {
  if (!stream.writable || stream.closed) return;
  if (!stream.headersSent) stream.respond(HEAD, { waitForTrailers: true });
  stream.once("wantTrailers", () => {
    stream.sendTrailers(trailers);
    // Close the stream once Node has sent the trailers, or a client that never closes its side would keep it open.
    setImmediate(() => stream.close());
  });
  stream.resume().end();
}
