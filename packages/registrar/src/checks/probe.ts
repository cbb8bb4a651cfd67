/** Runs one HTTP, TCP or gRPC check. */
import { setMaxListeners } from "node:events";
import { messageOf } from "@patina/base";
import type { Check } from "@patina/consul-protocol";
import { type Address, formatAddress, parseAddress } from "@patina/endpoints";
import { type Attempt, connectTo, type Ways } from "./connection.js";
import { LongTimer } from "./long-timer.js";
import { probeGrpc } from "./probe-grpc.js";
import { probeHttp } from "./probe-http.js";
import type { Result } from "./tally.js";

/** `own` is the service's address. */
export async function probe(check: Check, own: Address, ways: Ways, stop: AbortSignal): Promise<Result> {
  const over = new AbortController();
  setMaxListeners(Infinity, over.signal); // Each address of each redirect has a socket.
  const end = (): void => over.abort();
  const timer = new LongTimer(end, check.timeoutMs);
  stop.addEventListener("abort", end);
  const ownAddress = formatAddress(own.host, own.port);
  const target = check.target.startsWith("/") ? `http://${ownAddress}${check.target}` : check.target || ownAddress;
  const said = ({ status, output }: Result): Result => ({
    status,
    output: `${titleOf(check, target)}: ${output}`.slice(0, check.outputCharsMax),
  });
  try {
    const run = check.kind === "http" ? probeHttp : check.kind === "grpc" ? probeGrpc : probeTcp;
    return said(await run({ check, ways, signal: over.signal }, target));
  } catch (thrown) {
    const output = over.signal.aborted ? `no answer within ${check.timeoutMs / 1000} s` : reasonOf(thrown);
    return said({ status: "critical", output });
  } finally {
    timer.cancel();
    stop.removeEventListener("abort", end);
    end();
  }
}

async function probeTcp(attempt: Attempt, target: string): Promise<Result> {
  await connectTo(attempt, parseAddress(target));
  return { status: "passing", output: "Success" };
}

/** Every reader of the region sees an output, so it lacks the password and the query of a URL. */
function titleOf({ kind, method }: Check, target: string): string {
  if (kind !== "http") return `${kind === "tcp" ? "TCP connect" : "gRPC check"} ${target}`;
  return `HTTP ${method} ${target.replace(/[?#].*/s, "").replace(/\/\/[^/]*@/, "//")}`;
}

/** `dial` fails with an error for each way to the host, the best first. */
function reasonOf(thrown: unknown): string {
  return thrown instanceof AggregateError ? reasonOf(thrown.errors[0]) : messageOf(thrown);
}
