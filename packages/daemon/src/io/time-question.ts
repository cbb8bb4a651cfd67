/** Asks another member for the time, on its gossip port. It needs no stream, so an agent can ask before it has numbered its start. */
import { request } from "node:http";
import { connect } from "node:net";
import type { TimeWitness } from "@patina/base";
import type { MemberTls } from "@patina/security";
import { monotonicMs, parseAddress } from "@patina/system";

/** `PROCESS CLOCK [TRUSTED]`: a random id, and two Unix times in ms. */
export const TIME_HEADER = "patina-time";

type TimeAnswer = (TimeWitness & { readonly process: string }) | undefined;

/** A slower answer says too little about the time. */
const ROUND_TRIP_MAX_MS = 2000;

export function timeHeaderOf(process: string, { clockOffsetMs, trustedOffsetMs }: TimeWitness): string {
  const times = [clockOffsetMs, trustedOffsetMs ?? []].flat().map((offsetMs) => Math.round(monotonicMs() + offsetMs));
  return [process, ...times].join(" ");
}

/** Undefined after any failure. Throws for an invalid address. */
export async function askTime(address: string, tls: MemberTls | undefined, signal: AbortSignal): Promise<TimeAnswer> {
  const socket = tls?.dial({ ...parseAddress(address), node: undefined }) ?? connect(parseAddress(address));
  let sentMs = monotonicMs();
  socket.once(tls === undefined ? "connect" : "secureConnect", () => (sentMs = monotonicMs()));
  return new Promise<TimeAnswer>((resolve) => {
    const asking = request({ path: "/time", createConnection: () => socket, signal }, ({ headers }) =>
      resolve(answerIn(headers[TIME_HEADER], sentMs)),
    );
    asking.on("error", () => resolve(undefined)).end();
  }).finally(() => socket.destroy());
}

function answerIn(header: string | string[] | undefined, sentMs: number): TimeAnswer {
  const [, process, clock, trusted] = /^(\w+) (\d{1,14})(?: (\d{1,14}))?/.exec(String(header)) ?? [];
  const nowMs = monotonicMs();
  if (process === undefined || nowMs - sentMs > ROUND_TRIP_MAX_MS) return undefined;
  // Counted from its arrival, a time is never too late, so no stamp is taken from the future.
  return {
    process,
    clockOffsetMs: Number(clock) - nowMs,
    trustedOffsetMs: trusted === undefined ? undefined : Number(trusted) - nowMs,
  };
}
