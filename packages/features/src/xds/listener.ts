/**
 * A minimal gRPC server for xDS, the protocol through which Envoy and gRPC clients receive endpoint lists. It serves a
 * single streaming method, aggregated discovery, directly over HTTP/2. This file accepts connections and authenticates
 * each stream, which `serve-stream.ts` then serves.
 */
import { type IncomingHttpHeaders, performServerHandshake, type ServerHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { AdmittedRequest, Protocol } from "@patina/api";
import { AppError, asAppError } from "@patina/base";
import type { ListenerAuth } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import { systemClock } from "@patina/view-io";
import type { View } from "@patina/view";
import type { RegionalContext } from "../context.ts";
import type { AddressRewriter } from "../own-name.ts";
import { Assignments } from "./assignments.ts";
import { refuse } from "./grpc-status.ts";
import { type Monitoring, serveStream } from "./serve-stream.ts";

const METHOD = "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources";
/** The most streams on one connection. A client needs only one, and HTTP/2 rejects any beyond the limit. */
const STREAMS_MAX = 4;
/** A connection without a stream is closed after this time. */
const SILENT_MS = 10_000;
/** At shutdown, clients have this long to read why their streams are closing. */
const LAST_ANSWERS_MS = 200;

export interface XdsParts extends Monitoring {
  /** Adjusts resolved addresses so that other hosts can use them. */
  readonly forOthers?: AddressRewriter;
  readonly auth: ListenerAuth;
  readonly view: View;
  /** The worker's region. Undefined on a router. */
  readonly ownRegion?: string | undefined;
  readonly onCallerUnknown?: RegionalContext["onCallerUnknown"];
  readonly rules: EndpointRules;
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
    onCallerUnknown: parts.onCallerUnknown,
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

/** Authenticates a stream. A token that is limited to some apps is admitted, and is checked for each name later. */
async function admit(
  auth: ListenerAuth,
  socket: Socket,
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
): Promise<AdmittedRequest> {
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
    held: stream, // The stream is destroyed if its credential becomes invalid later.
  };
  return auth.admit(request, { right: "discover", route: "xDS", checksApps: true });
}
