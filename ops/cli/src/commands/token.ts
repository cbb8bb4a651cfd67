/** `patina token create|list|revoke`: tokens for people and programs. `patina callers`: who still has none. */
import { LEVELS } from "@patina/api";
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, durationMs, messageOf } from "@patina/base";
import { agentsOfCluster, findAgent, type Fleet, GLOBAL_CLUSTER, mapLimited } from "@patina/fleet";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { askEach } from "./ask-each.js";
import { note, print, renderTable } from "../output.js";
import { type CommonOptions, fleetOf, withCommon } from "./options.js";

const REVOKE_TIMEOUT_MS = 3000;

interface ClusterOptions extends CommonOptions {
  readonly region?: string;
  readonly global?: boolean;
}

interface TokenDocument {
  readonly id: string;
  readonly name: string;
  readonly right: string;
  readonly expires: string;
  readonly token?: string;
}

export function addToken(program: Command): void {
  const token = program.command("token").description("create and revoke tokens for the HTTP API");
  withCluster(token.command("create").description("create a token, and print it once"))
    .addOption(new Option("--right <right>", "what it allows").choices(LEVELS).makeOptionMandatory())
    .option("--expires <time>", "how long it is valid: 12h, 90d", "90d")
    .option("--name <name>", "who will use it, for lists and the log", "")
    .action(create);
  withCluster(token.command("list").description("list the tokens of a cluster")).action(list);
  withCluster(token.command("revoke").description("revoke a token at every agent").argument("<id>")).action(revoke);
}

export function addCallers(program: Command): void {
  withCluster(
    program.command("callers").description("list callers that would be refused if api.access were enforce"),
  ).action(callers);
}

function withCluster(command: Command): Command {
  return withCommon(command).option("--region <region>", "of this region").option("--global", "of the global tier");
}

function clusterOf({ region, global }: ClusterOptions): string {
  if (global === true && region === undefined) return GLOBAL_CLUSTER;
  if (region !== undefined && global !== true) return region;
  throw new AppError("bad-request", "name one cluster: --region REGION, or --global");
}

async function agentOf(fleet: Fleet, options: ClusterOptions): Promise<PatinaClient> {
  const cluster = clusterOf(options);
  return findAgent(agentsOfCluster(fleet, cluster), cluster);
}

async function create(options: ClusterOptions & { right: string; expires: string; name: string }): Promise<void> {
  const { right, name, output } = options;
  const client = await agentOf(await fleetOf(options), options);
  const body = { right, name, expires_in_seconds: secondsIn(options.expires) };
  const made = await client.request<TokenDocument>("/v1/tokens", { method: "POST", body });
  print(output, made, () => `${made.token}\n`);
  if (output === "table")
    note(pc.dim(`${made.id} may ${right} until ${made.expires}. This is the only time it is shown.`));
}

async function list(options: ClusterOptions): Promise<void> {
  const client = await agentOf(await fleetOf(options), options);
  const { tokens } = await client.request<{ tokens: readonly TokenDocument[] }>("/v1/tokens");
  print(options.output, tokens, () => {
    const rows = tokens.map(({ id, name, right, expires }) => [id, name || "-", right, expires]);
    return renderTable(["id", "name", "right", "expires"], rows);
  });
}

async function revoke(id: string, options: ClusterOptions): Promise<void> {
  const fleet = await fleetOf(options);
  const path = `/v1/tokens/${encodeURIComponent(id)}`;
  const answer = await (await agentOf(fleet, options)).request(path, { method: "DELETE" });
  // Gossip does not reach an agent behind a cut, but this command may.
  await mapLimited(agentsOfCluster(fleet, clusterOf(options)), async ({ name, api }) => {
    await new PatinaClient(api, { timeoutMs: REVOKE_TIMEOUT_MS })
      .request(path, { method: "DELETE", accept: [404] })
      .catch((thrown: unknown) => {
        // A token that has revoked itself is refused by the agents that know.
        if (asAppError(thrown).code === "credential-refused") return;
        note(`${name} may accept the token until it hears from its peers: ${messageOf(thrown)}`);
      });
  });
  print(options.output, answer, () => `${id} is revoked\n`);
}

interface CallersDocument {
  readonly callers: readonly {
    readonly from: string;
    readonly name: string | null;
    readonly route: string;
    readonly requests: number;
    readonly problem: string;
    readonly last: string;
  }[];
  readonly left_out: number;
}

async function callers(options: ClusterOptions): Promise<void> {
  const agents = agentsOfCluster(await fleetOf(options), clusterOf(options));
  const answers = await askEach(agents, async (client) => client.request<CallersDocument>("/v1/callers"));
  print(options.output, answers, () => {
    const rows = answers.flatMap(({ agent, callers: found }) =>
      found.map(({ from, name, route, requests, problem }) => [agent, from, name ?? "-", route, requests, problem]),
    );
    return renderTable(["agent", "from", "caller", "last route", "requests", "problem"], rows);
  });
}

function secondsIn(text: string): number {
  const seconds = Math.floor((durationMs(text) ?? 0) / 1000);
  if (seconds > 0) return seconds;
  throw new AppError("bad-request", `--expires ${text}: write a number with m, h or d, as in 90d or 1h30m`);
}
