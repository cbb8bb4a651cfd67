/** Creates the tokens with which tests call a fleet as its clients do. */
import { PatinaClient } from "@patina/api/client";
import { must } from "@patina/base";
import { type CommandResult, outputOf } from "../processes/commands.ts";
import { succeeds, until } from "../until.ts";
import { GLOBAL, type Host } from "./host.ts";

/** Outlasts the weeks that tests skip. */
const TOKEN_SECONDS = 365 * 86_400;

/** Waits until `hosts`, the cluster's running agents, accept the token. `patina` runs a command as the operator. */
export async function createToken(
  cluster: string,
  right: "read" | "write" | "operate",
  hosts: readonly Host[],
  patina: (...args: readonly string[]) => Promise<CommandResult>,
): Promise<string> {
  const body = { right, expires_in_seconds: TOKEN_SECONDS };
  const { client } = must(hosts[0], `a running agent of ${cluster}`);
  const signing = [
    "token",
    "create",
    "--right",
    right,
    "--expires",
    "365d",
    ...(cluster === GLOBAL ? ["--global"] : ["--region", cluster]),
  ];
  const token =
    right === "operate"
      ? (await outputOf(patina(...signing))).trim()
      : (await client.request<{ token: string }>("/v1/tokens", { method: "POST", body })).token;
  for (const { name, api } of hosts) {
    const bearer = new PatinaClient(api, { sign: async () => `Bearer ${token}` });
    await until(`${name} accepts a new token`, async () => succeeds(bearer.request("/v1/members")));
  }
  return token;
}
