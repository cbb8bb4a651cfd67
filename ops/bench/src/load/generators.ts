/** Load from wrk and dnsperf, which need far less processor time for a request than a client in Node does. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { must } from "@patina/base";

export const [WRK, DNSPERF] = ["wrk", "dnsperf"];
/** A question without an answer by then has failed. */
const TIMEOUT_SECONDS = 2;
/** A generator that runs so much longer than it should is killed, which fails the run. */
const OVERTIME_MS = 20_000;

const run = promisify(execFile);

export interface Load {
  /** For the generator's input. */
  readonly dir: string;
  readonly inFlight: number;
  readonly durationMs: number;
}

export interface Answered {
  /** Without errors and timeouts. */
  readonly answers: number;
  readonly failures: number;
  readonly seconds: number;
}

export interface HttpTarget {
  readonly url: string;
  /** Asked in turn. */
  readonly paths: readonly string[];
  readonly token?: string;
}

export interface DnsTarget {
  /** `IP:PORT`. */
  readonly address: string;
  /** `NAME TYPE`, asked in turn. */
  readonly questions: readonly string[];
  /** Ends after the last question, instead of beginning again. */
  readonly isOnce?: boolean;
}

const WRK_SCRIPT = `
local requests, at = {}, 0
function init(args)
  for path in io.lines(args[1]) do requests[#requests + 1] = wrk.format("GET", path) end
end
function request()
  at = at % #requests + 1
  return requests[at]
end
function done(summary, latency)
  local e = summary.errors
  io.write(string.format("result %d %d %d %d\\n",
    summary.requests - e.status, e.status + e.connect + e.read + e.write + e.timeout, summary.duration, latency:percentile(50)))
end
`;

export async function loadHttp(
  { url, paths, token }: HttpTarget,
  { dir, inFlight, durationMs }: Load,
): Promise<Answered & { readonly medianMs: number }> {
  const [script, list] = [join(dir, "wrk.lua"), join(dir, "paths")];
  writeFileSync(script, WRK_SCRIPT);
  writeFileSync(list, paths.join("\n"));
  const header = token === undefined ? [] : ["-H", `Authorization: Bearer ${token}`];
  const options = ["-t1", `-c${inFlight}`, `-d${Math.ceil(durationMs / 1000)}`, "--timeout", `${TIMEOUT_SECONDS}`];
  const running = run(WRK, [...options, ...header, "-s", script, url, "--", list], {
    timeout: durationMs + OVERTIME_MS,
  });
  // wrk takes whole seconds only, but also reports when it is interrupted.
  const early = durationMs % 1000 === 0 ? undefined : setTimeout(() => running.child.kill("SIGINT"), durationMs);
  const { stdout } = await running.finally(() => clearTimeout(early));
  const result = must(/^result (.*)$/m.exec(stdout)?.[1], `a result in ${stdout}`);
  const [answers = 0, failures = 0, micros = 0, medianMicros = 0] = result.split(" ").map(Number);
  return { answers, failures, seconds: micros / 1e6, medianMs: medianMicros / 1000 };
}

export async function loadDns(
  { address, questions, isOnce = false }: DnsTarget,
  { dir, inFlight, durationMs }: Load,
): Promise<Answered> {
  const list = join(dir, "questions");
  writeFileSync(list, `${questions.join("\n")}\n`);
  const [ip = "", port = ""] = address.split(":");
  const limits = ["-q", `${inFlight}`, "-l", `${durationMs / 1000}`, "-t", `${TIMEOUT_SECONDS}`];
  const { stdout } = await run(DNSPERF, ["-s", ip, "-p", port, "-d", list, ...limits, ...(isOnce ? ["-n", "1"] : [])], {
    timeout: durationMs + OVERTIME_MS,
  });
  const numberAfter = (label: RegExp): number => Number(label.exec(stdout)?.[1] ?? 0);
  const answers = numberAfter(/NOERROR (\d+)/);
  return {
    answers,
    failures: numberAfter(/Queries sent:\s+(\d+)/) - answers,
    seconds: numberAfter(/Run time \(s\):\s+([\d.]+)/),
  };
}
