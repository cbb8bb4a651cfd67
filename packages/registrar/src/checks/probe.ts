/**
 * Runs one HTTP, TCP or gRPC probe of a health check, within the check's timeout. Any failure becomes a `critical`
 * result with a short explanation. `running-check.ts` calls this at each interval.
 */
import { once, setMaxListeners } from "node:events";
import { messageOf } from "@patina/base";
import type { Check } from "@patina/consul-protocol";
import { type Address, formatAddress, parseAddress } from "@patina/endpoints";
import { isLoopback } from "@patina/system";
import { type Attempt, connectTo, type AddressLookup, within } from "./connection.ts";
import { LongTimer } from "./long-timer.ts";
import { probeGrpc } from "./probe-grpc.ts";
import { probeHttp } from "./probe-http.ts";
import type { Result } from "./tally.ts";

/** How long Docker's proxy may take to close a connection that the container has refused. */
const PROXY_CLOSES_WITHIN_MS = 500;

type ProbedKind = Exclude<Check["kind"], "ttl">;
export type ProbedCheck = Check & { readonly kind: ProbedKind };

interface Prober {
  /** `isPublished` is true if the service's port is one that Docker publishes. */
  readonly run: (attempt: Attempt, target: string, isPublished: boolean) => Promise<Result>;
  /** Describes the probe in its output, which anyone with read access to the region can see. */
  readonly titleOf: (check: Check, target: string) => string;
}

const PROBERS: Record<ProbedKind, Prober> = {
  http: { run: probeHttp, titleOf: ({ method }, url) => `HTTP ${method} ${withoutSecrets(url)}` },
  tcp: {
    run: async (attempt, target, isPublished) =>
      isPublished && !attempt.check.usesTls ? probePublishedPort(attempt, target) : probeTcp(attempt, target),
    titleOf: (_check, target) => `TCP connect ${target}`,
  },
  grpc: { run: probeGrpc, titleOf: (_check, target) => `gRPC check ${target}` },
};

export function isProbed(check: Check): check is ProbedCheck {
  return check.kind !== "ttl";
}

/** `serviceAddress` is used if the check names only a path, or no target at all. */
export async function probe(
  check: ProbedCheck,
  serviceAddress: Address & { readonly isPublished?: boolean },
  addressesOf: AddressLookup,
  stop: AbortSignal,
): Promise<Result> {
  const { run, titleOf } = PROBERS[check.kind];
  const probeOver = new AbortController();
  setMaxListeners(Infinity, probeOver.signal); // Each socket adds a listener, and redirects can open many sockets.
  const closeConnections = (): void => probeOver.abort();
  const timer = new LongTimer(closeConnections, check.timeoutMs);
  stop.addEventListener("abort", closeConnections);
  const hostAndPort = formatAddress(serviceAddress.host, serviceAddress.port);
  const target = check.target.startsWith("/") ? `http://${hostAndPort}${check.target}` : check.target || hostAndPort;
  const withTitle = ({ status, output }: Result): Result => ({
    status,
    output: `${titleOf(check, target)}: ${output}`.slice(0, check.outputCharsMax),
  });
  const remainingWork: Promise<void>[] = [];
  const keepOpenFor = (work: Promise<void>): void => void remainingWork.push(work);
  try {
    const attempt = { check, addressesOf, signal: probeOver.signal, keepOpenFor };
    return withTitle(await run(attempt, target, serviceAddress.isPublished === true));
  } catch (thrown) {
    const output = probeOver.signal.aborted ? `no answer within ${check.timeoutMs / 1000} s` : reasonOf(thrown);
    return withTitle({ status: "critical", output });
  } finally {
    void Promise.allSettled(remainingWork).then(() => {
      timer.cancel();
      stop.removeEventListener("abort", closeConnections);
      return closeConnections();
    });
  }
}

async function probeTcp(attempt: Attempt, target: string): Promise<Result> {
  await connectTo(attempt, parseAddress(target));
  return { status: "passing", output: "Success" };
}

/**
 * On loopback and IPv6, Docker's proxy accepts every connection to a published port, and closes it if the container
 * refuses its own. There, a connection counts only if it stays open or delivers data.
 */
async function probePublishedPort(attempt: Attempt, target: string): Promise<Result> {
  const socket = await connectTo(attempt, parseAddress(target));
  if (socket.remoteFamily !== "IPv4" || isLoopback(socket.remoteAddress ?? "")) {
    const waitMs = Math.min(PROXY_CLOSES_WITHIN_MS, attempt.check.timeoutMs / 2);
    await within(waitMs, Promise.race([once(socket, "data"), once(socket, "end")]));
    if (socket.bytesRead === 0 && !socket.readable)
      throw new Error("the connection was closed at once, as happens if nothing listens in the container");
  }
  return { status: "passing", output: "Success" };
}

/** Omits a URL's password and query. */
function withoutSecrets(url: string): string {
  return url.replace(/[?#].*/s, "").replace(/\/\/[^/]*@/, "//");
}

/** A failed connection has one error for each address that was tried. The first is for the best address. */
function reasonOf(thrown: unknown): string {
  return thrown instanceof AggregateError ? reasonOf(thrown.errors[0]) : messageOf(thrown);
}
