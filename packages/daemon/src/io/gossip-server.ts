/**
 * Creates the HTTP server of an agent's gossip port, on which `Streams` accepts other members' WebSockets. The server
 * itself responds to only two requests: for the time, and for the cluster's _generation_, a number that rises with each
 * restore. Any other plain request gets 426 Upgrade Required. With TLS, no request or upgrade is looked at before its
 * sender has been authenticated.
 */
import { createServer, type IncomingMessage, type RequestListener, type Server } from "node:http";
import { createServer as createSecureServer, type Server as SecureServer } from "node:https";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { ClusterId } from "@patina/base";
import { type MemberTls, type Peer, refusalOf } from "@patina/security";
import { unmapped } from "@patina/system";
import {
  GENERATION_HEADER,
  GENERATION_PATH,
  generationHeaderOf,
  REOPENS_HEADER,
  RESTORE_HEADER,
} from "./generation-question.ts";
import { TIME_HEADER } from "./time-question.ts";

/**
 * This timeout is long, because a busy host may have dozens of handshakes to do, and a retry would only add to them.
 */
export const HANDSHAKE_TIMEOUT_MS = 20_000;
/** The limit is higher than the largest cluster needs. Further connections are closed immediately. */
export const CONNECTIONS_MAX = 16_384;
/** The HTTP status that tells a connecting member that it has been revoked. */
export const REVOKED = 410;

export interface GossipAnswers {
  /** Returns the value of `TIME_HEADER`, for a member that asks for the time. */
  readonly tellTime?: (() => string) | undefined;
  /** The cluster's name and generation, for a new agent that asks for the generation. */
  readonly cluster?: ClusterId;
  /** Takes the request's `RESTORE_HEADER`, and returns the response's. */
  readonly answerPoll?: (generation: number) => string | undefined;
  /** Is called if one end has rejected the other end's certificate, or has received no certificate. */
  readonly onRefused: (from: string, reason: string) => void;
}

/** Without `memberTls`, the server uses plaintext and admits everybody, and `onUpgrade` gets no peer. */
export function createGossipServer(
  memberTls: MemberTls | undefined,
  answers: GossipAnswers,
  onUpgrade: (request: IncomingMessage, head: Buffer, peer: Peer | undefined) => void,
): Server | SecureServer {
  const admit = ({ socket }: IncomingMessage, serve: (peer: Peer | undefined) => void): void => {
    const verdict = memberTls?.authenticate(socket);
    if (verdict === undefined || !("refused" in verdict)) return serve(verdict);
    answers.onRefused(addressOf(socket), verdict.refused);
    socket.on("error", () => undefined); // The client may be gone before it reads the answer.
    const status = verdict.refused === "revoked" ? `${REVOKED} Gone` : "403 Forbidden";
    socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\n\r\n`, () => socket.destroy());
  };
  const limits = { headersTimeout: HANDSHAKE_TIMEOUT_MS, requestTimeout: HANDSHAKE_TIMEOUT_MS };
  const server: Server | SecureServer =
    memberTls === undefined
      ? createServer(limits)
      : createSecureServer({ ...memberTls.serverOptions(), ...limits, handshakeTimeout: HANDSHAKE_TIMEOUT_MS });
  const answer = answererOf(answers);
  server.on("request", (request, response) => admit(request, () => answer(request, response)));
  server.on("upgrade", (request, _socket, head) => admit(request, (peer) => onUpgrade(request, head, peer)));
  server.on("tlsClientError", (thrown: NodeJS.ErrnoException, socket: TLSSocket) => {
    answers.onRefused(addressOf(socket), refusalOf(thrown, socket));
  });
  return server;
}

function answererOf({ tellTime, cluster, answerPoll }: GossipAnswers): RequestListener {
  return ({ url, headers }, response) => {
    if (url === "/time" && tellTime !== undefined)
      response.writeHead(204, { connection: "close", [TIME_HEADER]: tellTime() }).end();
    else if (url === GENERATION_PATH && cluster !== undefined) {
      const stage = answerPoll?.(Number(headers[RESTORE_HEADER] ?? 0));
      if (stage !== undefined) response.setHeader(RESTORE_HEADER, stage).setHeader(REOPENS_HEADER, "1");
      response.writeHead(204, { connection: "close", [GENERATION_HEADER]: generationHeaderOf(cluster) }).end();
    } else response.writeHead(426, { connection: "close" }).end();
  };
}

function addressOf({ remoteAddress, remotePort }: Socket): string {
  return remoteAddress === undefined ? "a peer that is gone" : `${unmapped(remoteAddress)}:${remotePort}`;
}
