/**
 * Keeps the outputs of health checks out of lookups and logs. An output is whatever the service has printed, which may
 * be a password, so it needs the permission `read` in the machine's region.
 *
 * A registrar reports a failure as `CAUSE: OUTPUT`. Everyone else gets the cause, and at most one of the fixed phrases
 * below:
 *
 *   check db fails: HTTP GET http://10.0.0.7/up: 503 Service Unavailable Output: no route to postgres://shop:secret@db
 *   check db fails: status 503
 *
 * An agent also applies this to what other agents send, because those of 0.7.0 send the outputs.
 */
import { parseRegistrarReport, type RegistrarReport } from "./leases.ts";
import type { OutOfService } from "./out.ts";

/** A check's name may contain a colon. Other causes do not. */
const CAUSE_AND_OUTPUT = /^(check .*? fails|check .* has not passed$|.*?)(?:: (.*))?$/s;
const HTTP_STATUS = /^(?:HTTP \S+ \S+: |status )(\d{3})\b/;
/** What the probes of Patina and Consul, and the container engines, say in their own words. */
const HARMLESS_PHRASE = new RegExp(
  [
    String.raw`\bE(?:CONNREFUSED|CONNRESET|HOSTUNREACH|NETUNREACH|NOTFOUND|TIMEDOUT)\b`,
    String.raw`no answer within [\d.]{1,8} s\b`,
    String.raw`it (?:ran out of memory, and )?exited with status \d{1,3}$`,
    "connection refused|the connection was closed at once|i/o timeout|context deadline exceeded",
    "TTL expired|no report since the host has started|NOT_SERVING|SERVICE_UNKNOWN",
  ].join("|"),
);

/** The part of an output that anyone may see, such as `status 503` or `ECONNREFUSED`. */
export function gistOfOutput(output: string): string | undefined {
  const status = HTTP_STATUS.exec(output)?.[1];
  return status === undefined ? HARMLESS_PHRASE.exec(output)?.[0] : `status ${status}`;
}

/** A text that has no output is returned as it is. That includes an operator's reason for maintenance. */
export function withoutOutput(failure: string): string {
  const [, cause = "", output] = CAUSE_AND_OUTPUT.exec(failure) ?? [];
  if (output === undefined || cause === "maintenance") return failure;
  const gist = gistOfOutput(output);
  return gist === undefined ? cause : `${cause}: ${gist}`;
}

/** Returns the same object if it has no output, because caches compare states by their identity. */
export function withoutOutputs<T extends { readonly out?: OutOfService | undefined }>(region: T): T {
  if (region.out?.checks === undefined) return region;
  const { causes, outputs } = split(region.out.checks);
  return outputs === undefined ? region : { ...region, out: { ...region.out, checks: causes } };
}

/** The form in which an agent stores a report, so that no peer serves its outputs as causes. */
export function withOutputsSetApart(report: RegistrarReport): RegistrarReport {
  const { causes, outputs } = split(report.failing);
  return { ...report, failing: causes, ...(outputs && { outputs }) };
}

/** Each failure of a stored report with its output, by row id. */
export function failuresWithOutputs(storedReport: string): [string, string][] {
  const { failing, outputs } = parseRegistrarReport(storedReport);
  return Object.entries({ ...failing, ...outputs });
}

function split(failures: Readonly<Record<string, string>>) {
  const entries = Object.entries(failures).map(([id, text]) => [id, withoutOutput(text), text] as const);
  const shortened = entries.filter(([, cause, text]) => cause !== text);
  return {
    causes: Object.fromEntries(entries.map(([id, cause]) => [id, cause])),
    outputs: shortened.length === 0 ? undefined : Object.fromEntries(shortened.map(([id, , text]) => [id, text])),
  };
}
