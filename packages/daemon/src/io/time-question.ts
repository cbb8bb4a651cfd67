/**
 * Asks another member for the time, so that an agent can detect that its own system clock is wrong. The question is a
 * plain HTTP request to the member's gossip port, and therefore works even before the agent has joined the cluster.
 *
 * A time is kept as an offset: adding it to this process's monotonic clock gives the other clock's current reading.
 */
import { request } from "node:http";
import { connect } from "node:net";
import type { ClockReport } from "@patina/base";
import type { MemberTls } from "@patina/security";
import { monotonicMs, parseAddress } from "@patina/system";

/**
 * The response header, whose value is `PROCESS CLOCK [TRUSTED]`: a random id of the responding process, its system
 * clock, and the time that it trusts, if any. Both times are in Unix milliseconds.
 */
export const TIME_HEADER = "patina-time";

type TimeAnswer = (ClockReport & { readonly process: string }) | undefined;

/** A slower response is ignored, because its time would be too imprecise. */
const ROUND_TRIP_MAX_MS = 2000;

export function timeHeaderOf(process: string, { clockOffsetMs, trustedOffsetMs }: ClockReport): string {
  const offsetsMs = trustedOffsetMs === undefined ? [clockOffsetMs] : [clockOffsetMs, trustedOffsetMs];
  const times = offsetsMs.map((offsetMs) => Math.round(monotonicMs() + offsetMs));
  return [process, ...times].join(" ");
}

/** Returns the member's time, or undefined if the request fails. Throws only for an invalid address. */
export async function askTime(address: string, tls: MemberTls | undefined, signal: AbortSignal): Promise<TimeAnswer> {
  const socket = tls?.dial({ ...parseAddress(address), node: undefined }) ?? connect(parseAddress(address));
  let sentMs = monotonicMs();
  // The round trip is measured from the end of the handshake.
  socket.once(tls === undefined ? "connect" : "secureConnect", () => (sentMs = monotonicMs()));
  return new Promise<TimeAnswer>((resolve) => {
    const httpRequest = request({ path: "/time", createConnection: () => socket, signal }, ({ headers }) =>
      resolve(parseTimeHeader(headers[TIME_HEADER], sentMs)),
    );
    httpRequest.on("error", () => resolve(undefined)).end();
  }).finally(() => socket.destroy());
}

function parseTimeHeader(header: string | string[] | undefined, sentMs: number): TimeAnswer {
  // For example `9f2c 1798761600000 1798761599200`, where the last number is optional.
  const [, process, clock, trusted] = /^(\w+) (\d{1,14})(?: (\d{1,14}))?/.exec(String(header)) ?? [];
  const nowMs = monotonicMs();
  if (process === undefined || nowMs - sentMs > ROUND_TRIP_MAX_MS) return undefined;
  // The times are treated as if they were read when the response arrived. The estimate can then only be behind, so it
  // never produces a timestamp in the future.
  return {
    process,
    clockOffsetMs: Number(clock) - nowMs,
    trustedOffsetMs: trusted === undefined ? undefined : Number(trusted) - nowMs,
  };
}
