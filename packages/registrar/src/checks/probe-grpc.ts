/**
 * Performs one gRPC health check for the registrar, by calling `grpc.health.v1.Health/Check`. The request and the
 * response each have a single protobuf field, so they are encoded by hand instead of with a library.
 */
import { connect, type IncomingHttpHeaders } from "node:http2";
import { parseAddress } from "@patina/endpoints";
import { type Attempt, connectTo } from "./connection.ts";
import type { Result } from "./tally.ts";

const STATUSES = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"];
/** Each gRPC message starts with a one-byte compression flag and a four-byte length. */
const PREFIX_BYTES = 5;
/** A longer answer fails the check. */
const ANSWER_BYTES_MAX = 4096;
/** The protobuf tags of the request's field `service` and of the response's field `status`. */
const TAG_OF_SERVICE = 0x0a;
const TAG_OF_STATUS = 0x08;

/** `target` is `HOST:PORT` or `HOST:PORT/SERVICE`. */
export async function probeGrpc(attempt: Attempt, target: string): Promise<Result> {
  const { check, signal } = attempt;
  const [authority = "", ...service] = target.split("/");
  const socket = await connectTo(attempt, parseAddress(authority), { ALPNProtocols: ["h2"] });
  const session = connect(`${check.usesTls ? "https" : "http"}://${authority}`, { createConnection: () => socket });
  session.on("error", () => undefined); // The stream reports the same error.
  signal.addEventListener("abort", () => session.destroy());
  const stream = session.request({
    ":method": "POST",
    ":path": "/grpc.health.v1.Health/Check",
    "content-type": "application/grpc",
    te: "trailers",
  });
  // `grpc-status` normally arrives in the trailers, but is in the headers if the response has no body.
  const headers: IncomingHttpHeaders = {};
  for (const event of ["response", "trailers"]) stream.on(event, (more: object) => Object.assign(headers, more));
  let answer = Buffer.alloc(0);
  for await (const piece of stream.end(encodeRequest(service.join("/")))) {
    answer = Buffer.concat([answer, piece as Buffer]);
    if (answer.length > ANSWER_BYTES_MAX) throw new Error("the answer is too long");
  }
  const { "grpc-status": code, "grpc-message": message = "" } = headers;
  if (code === undefined) throw new Error("the answer is not gRPC");
  if (code !== "0") throw new Error(`status ${String(code)} ${String(message)}`.trim());
  // Protobuf omits a field whose value is 0.
  const statusNumber = answer[PREFIX_BYTES] === TAG_OF_STATUS ? (answer[PREFIX_BYTES + 1] ?? 0) : 0;
  const status = STATUSES[statusNumber] ?? "UNKNOWN";
  return { status: status === "SERVING" ? "passing" : "critical", output: status };
}

function encodeRequest(service: string): Buffer {
  const name = Buffer.from(service);
  const message = name.length === 0 ? name : Buffer.from([TAG_OF_SERVICE, ...varint(name.length), ...name]);
  const prefix = Buffer.alloc(PREFIX_BYTES);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** Encodes a number as protobuf does: seven bits per byte, lowest first, with the top bit set if more bytes follow. */
function varint(value: number): number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...varint(value >>> 7)];
}
