/**
 * Tells a fleet's hosts who may query their DNS. An agent that finds the file `dns-callers.txt` beside its keys answers
 * private addresses, the agents that it knows, and the file's entries. Without the file, it answers everybody. It is a
 * file because earlier releases reject an unknown setting.
 */
import { AppError } from "@patina/base";
import { z } from "zod";
import type { FleetPlan } from "./fleet-plan.ts";

export const DNS_CALLERS_FILE = "dns-callers.txt";

const EVERYBODY = ["0.0.0.0/0", "::/0"];
const HEADER =
  "# Written by `patina join`. To allow more callers, use `patina fleet init --dns-allow LIST`, or set dns.allow.";
const caller = z.union([z.cidrv4(), z.cidrv6(), z.ipv4(), z.ipv6()]);

/** Parses the value of `--dns-allow`. Throws `bad-request`. */
export function parseDnsAllow(text: string): string[] {
  if (text === "private") return [];
  // An explicit list also replaces the file that the hosts may already have.
  if (text === "any") return EVERYBODY;
  const entries = text.split(",").map((entry) => entry.trim());
  const wrong = entries.find((entry) => !caller.safeParse(entry).success);
  if (wrong === undefined) return entries;
  throw new AppError("bad-request", `--dns-allow: ${JSON.stringify(wrong)} is neither a network nor an address`, {
    hint: "Write `private`, `any`, or a list such as 203.0.113.0/24,198.51.100.7.",
  });
}

/** Returns the value of `--dns-allow` that has the plan's effect. */
export function dnsAllowText(plan: FleetPlan): string {
  const allowed = (allowedBy(plan) ?? EVERYBODY).join();
  return allowed === EVERYBODY.join() ? "any" : allowed || "private";
}

/** Returns the file's content, or undefined if the fleet has no such file. */
export function dnsCallersText(plan: FleetPlan): string | undefined {
  const allowed = allowedBy(plan);
  if (allowed === undefined) return undefined;
  return [HEADER, ...new Set([...allowed, ...plan.machines.map(({ address }) => address)]), ""].join("\n");
}

function allowedBy({ dns_allow: chosen, origin }: FleetPlan): readonly string[] | undefined {
  return chosen ?? (origin === undefined ? undefined : []);
}
