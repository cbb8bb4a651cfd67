/**
 * Implements `patina token create|list|extend|revoke`, which manage a cluster's bearer tokens for the HTTP API. Each
 * token grants one permission, which the flags and the API call a `right`. This file also implements `patina callers`,
 * which shows the clients that still lack a suitable credential before an operator enforces access control.
 */
import { hashOf, idInToken, LEVELS, newTokenText } from "@patina/api";
import type { PatinaClient } from "@patina/api/client";
import { AppError, durationMs } from "@patina/base";
import { type Answer, API, type Arguments, type Level } from "@patina/contract";
import { agentsOfCluster, certificateFor, findAgent, type Fleet } from "@patina/operator";
import { idInJoinToken, type KeyPair, signGrant } from "@patina/security";
import { newBytes, systemNow } from "@patina/system";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { askEach } from "./ask-each.js";
import { confirmed, destructive, type DestructiveFlags } from "../operations/destructive.js";
import { recorded } from "../operations/operation.js";
import { note, print, renderTable } from "../output.js";
import { clusterOf, type ClusterOptions, withCluster } from "./cluster-option.js";
import { tokenPlan } from "./issued-tokens.js";
import { fleetOf } from "./options.js";
import { revokeAtEach, revokedText } from "./revoking.js";
import { extendToken } from "./token-extend.js";

type TokenDocument = Answer<typeof API.createToken>;

interface CreateOptions extends ClusterOptions {
  readonly right: Level;
  readonly apps?: string;
  readonly expires: string;
  readonly name: string;
}

export function addToken(program: Command): void {
  const token = program.command("token").description("create, list and extend tokens for the HTTP API");
  recorded(withCluster(token.command("create").description("create a token, and print it once")))
    .addOption(new Option("--right <right>", "what it allows").choices(LEVELS).makeOptionMandatory())
    .option("--apps <patterns>", "only these apps, and no SQL: 'shop-*,web'")
    .option("--expires <time>", "how long it is valid: 12h, 90d", "90d")
    .option("--name <name>", "who will use it, for lists and the log", "")
    .action(create);
  withCluster(token.command("list").description("list the tokens and join tokens of a cluster")).action(list);
  recorded(
    withCluster(token.command("extend").description("let a token or a join token last longer, with the same secret")),
  )
    .argument("<id>", "its id, or the token itself")
    .option("--expires <time>", "how long it is valid from now on: 90d, 365d", "90d")
    .action(extend);
  destructive(withCluster(token.command("revoke", { hidden: true })))
    .description("revoke a token at every agent, with the tokens that it made")
    .argument("<id>", "its id, or the token itself")
    .option("--keep-issued", "the tokens that it made stay valid, as when a program replaces its own token")
    .action(revokeToken);
}

export function addCallers(program: Command): void {
  withCluster(
    program.command("callers").description("list callers that would be refused if api.access were enforce"),
  ).action(callers);
}

async function agentOf(fleet: Fleet, options: ClusterOptions): Promise<PatinaClient> {
  const cluster = clusterOf(options);
  return findAgent(agentsOfCluster(fleet, cluster), cluster);
}

async function create(options: CreateOptions): Promise<void> {
  const { right, name, output } = options;
  const apps = options.apps?.split(",").map((pattern) => pattern.trim());
  const body = { right, name, ...(apps && { apps }), expires_in_seconds: secondsIn(options.expires) };
  const fleet = await fleetOf(options);
  const client = await agentOf(fleet, options);
  const pair = right === "operate" ? certificateFor(fleet, clusterOf(options), process.env) : undefined;
  const made = await (pair === undefined ? client.call(API.createToken, { body }) : createSigned(client, body, pair));
  print(output, made, () => `${made.token}\n`);
  if (output === "table")
    note(pc.dim(`${made.id} may ${right} until ${made.expires}. This is the only time it is shown.`));
}

/**
 * Generates an `operate` token locally, and signs it with the operator's certificate. The agent receives only the
 * token's hash, and never the secret.
 */
async function createSigned(
  client: PatinaClient,
  wanted: Arguments<typeof API.createToken>["body"],
  pair: KeyPair,
): Promise<TokenDocument> {
  const { id, token } = newTokenText(newBytes);
  const [hash, at] = [hashOf(token), Math.floor(systemNow().wallMs)];
  const grant = signGrant(pair, { id, hash, expiresMs: at + wanted.expires_in_seconds * 1000 }, at);
  const body = { ...wanted, signed: { id, hash, ...grant } };
  return { ...(await client.call(API.createToken, { body })), token };
}

async function list(options: ClusterOptions): Promise<void> {
  const client = await agentOf(await fleetOf(options), options);
  const { tokens: ofApi, join_tokens: joins = [] } = await client.call(API.listTokens);
  const tokens = [...ofApi, ...joins];
  print(options.output, tokens, () => {
    const rows = tokens.map(
      ({ id, name, right, expires, apps = ["all"], created = "-", by = "-", problem = "-", networks = [] }) => {
        return [id, name || networks.join() || "-", right, expires, apps.join(), created, by, problem];
      },
    );
    return renderTable(["id", "name", "right", "expires", "apps", "created", "by", "refused because"], rows);
  });
}

async function extend(given: string, options: ClusterOptions & { readonly expires: string }): Promise<void> {
  const [id, seconds] = [idInToken(given) ?? idInJoinToken(given) ?? given, secondsIn(options.expires)];
  const extended = await extendToken(await fleetOf(options), clusterOf(options), id, seconds);
  print(options.output, extended, () => `${id} lasts until ${extended.expires}\n`);
}

export async function revokeToken(
  given: string,
  options: ClusterOptions & DestructiveFlags & { keepIssued?: boolean },
): Promise<void> {
  const [id, cluster] = [idInToken(given) ?? idInJoinToken(given) ?? given, clusterOf(options)];
  const asked = { path: { id }, query: { issued: options.keepIssued === true ? "keep" : undefined } };
  const fleet = await fleetOf(options);
  const agents = agentsOfCluster(fleet, cluster);
  if (!(await confirmed(options, await tokenPlan(fleet, cluster, id, options)))) return;
  const answer = await revokeAtEach(agents, cluster, async (client) => client.call(API.revokeToken, asked));
  print(options.output, answer, () => revokedText(id, answer));
}

async function callers(options: ClusterOptions): Promise<void> {
  const agents = agentsOfCluster(await fleetOf(options), clusterOf(options));
  const answers = await askEach(agents, async (client) => client.call(API.listCallers));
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
