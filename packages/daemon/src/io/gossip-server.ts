/**
 * Creates the HTTP server of an agent's gossip port, on which `Streams` accepts other members' WebSockets. The server
 * itself responds to only two requests: for the time, and for the cluster's _generation_, a number that rises with each
 * restore. Any other plain request gets 426 Upgrade Required.
 */
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createSecureServer, type Server as SecureServer } from "node:https";
import type { ClusterId } from "@patina/base";
import type { MemberTls } from "@patina/security";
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

export interface GossipAnswers {
  /** Returns the value of `TIME_HEADER`, for a member that asks for the time. */
  readonly tellTime?: (() => string) | undefined;
  /** The cluster's name and generation, for a new agent that asks for the generation. */
  readonly cluster?: ClusterId;
  /** Takes the request's `RESTORE_HEADER`, and returns the response's. */
  readonly answerPoll?: (generation: number) => string | undefined;
}

/** Without `memberTls`, the server uses plaintext. */
export function createGossipServer(
  memberTls: MemberTls | undefined,
  { tellTime, cluster, answerPoll }: GossipAnswers,
): Server | SecureServer {
  const answer: RequestListener = ({ url, headers }, response) => {
    if (url === "/time" && tellTime !== undefined)
      response.writeHead(204, { connection: "close", [TIME_HEADER]: tellTime() }).end();
    else if (url === GENERATION_PATH && cluster !== undefined) {
      const stage = answerPoll?.(Number(headers[RESTORE_HEADER] ?? 0));
      if (stage !== undefined) response.setHeader(RESTORE_HEADER, stage).setHeader(REOPENS_HEADER, "1");
      response.writeHead(204, { connection: "close", [GENERATION_HEADER]: generationHeaderOf(cluster) }).end();
    } else response.writeHead(426, { connection: "close" }).end();
  };
  const limits = { headersTimeout: HANDSHAKE_TIMEOUT_MS, requestTimeout: HANDSHAKE_TIMEOUT_MS };
  if (memberTls === undefined) return createServer(limits, answer);
  const options = { ...memberTls.serverOptions(), ...limits, handshakeTimeout: HANDSHAKE_TIMEOUT_MS };
  return createSecureServer(options, answer);
}
