/**
 * Implements `patina token create|list|extend`, which manage a cluster's bearer tokens for the HTTP API. This
 * file also implements `patina callers`, which shows the clients that still lack a suitable credential before an
 * operator enforces access control.
 */
import { hashOf, idInToken, LEVELS, newTokenText } from "@patina/api";
import type { PatinaClient } from "@patina/api/client";
import { AppError, durationMs } from "@patina/base";
import { type Answer, API, type Arguments, type Level } from "@patina/contract";
import { agentsOfCluster, certificateFor, findAgent, type Fleet } from "@patina/operator";
import { idInJoinToken, type KeyPair, signGrant } from "@patina/security";
import { newBytes, systemNow } from "@patina/system";
import { type Command, Option } from "commander";
import { pc } from "../colours.ts";
import { withAuditLogging } from "../operations/operation.ts";
import { clusterOf, type ClusterOptions, loadFleet, withCluster } from "../options/options.ts";
import { note, print, renderTable } from "../output.ts";
import { askEach } from "../steps/ask-each.ts";
import { extendToken } from "../steps/issued-tokens.ts";

type TokenDocument = Answer<typeof API.createToken>;

interface CreateOptions extends ClusterOptions {
  readonly right: Level;
  readonly apps?: string;
  readonly expires: string;
  readonly name: string;
}

export function addToken(program: Command): void {
  const token = program.command("token");
  withAuditLogging(withCluster(token.command("create").description("create a token, and print it once")))
    .addOption(
      new Option("--right <right>", "the permission that the token grants").choices(LEVELS).makeOptionMandatory(),
    )
    .option("--apps <patterns>", "restrict the token to these apps, such as 'shop-*,web'; it then cannot run SQL")
    .option("--expires <time>", "how long the token is valid, such as 12h or 90d", "90d")
    .option("--name <name>", "the holder's name, which appears in token lists and logs", "")
    .action(create);
  withCluster(token.command("list").description("list the tokens and join tokens of a cluster")).action(list);
  withAuditLogging(
    withCluster(
      token
        .command("extend")
        .description("extend the lifetime of a token or a join token, without changing its secret"),
    ),
  )
    .argument("<id>", "the token's id, or the token itself")
    .option("--expires <time>", "how long the token is valid from now, such as 90d or 365d", "90d")
    .action(extend);
}

export function addCallers(program: Command): void {
  withCluster(program.command("callers")).action(callers);
}

async function agentOf(fleet: Fleet, options: ClusterOptions): Promise<PatinaClient> {
  const cluster = clusterOf(options);
  return findAgent(agentsOfCluster(fleet, cluster), cluster);
}

async function create(options: CreateOptions): Promise<void> {
  const { right, name, output } = options;
  const apps = options.apps?.split(",").map((pattern) => pattern.trim());
  const body = { right, name, ...(apps && { apps }), expires_in_seconds: secondsIn(options.expires) };
  const fleet = await loadFleet(options);
  const client = await agentOf(fleet, options);
  const operatorKeys = right === "operate" ? certificateFor(fleet, clusterOf(options), process.env) : undefined;
  const made = await (operatorKeys === undefined
    ? client.call(API.createToken, { body })
    : createSigned(client, clusterOf(options), body, operatorKeys));
  print(output, made, () => `${made.token}\n`);
  if (output === "table")
    note(pc.dim(`${made.id} may ${right} until ${made.expires}. This is the only time it is shown.`));
}

/**
 * Generates an `operate` token locally, and signs it with the operator's certificate. The agent receives only the
 * token's hash, and never the secret. `operate` is the administrator's permission. A cluster can require this signature
 * (the "grant") for it, because a compromised host could write a token into the database, but could not sign it.
 */
async function createSigned(
  client: PatinaClient,
  cluster: string,
  wanted: Arguments<typeof API.createToken>["body"],
  operatorKeys: KeyPair,
): Promise<TokenDocument> {
  const { id, token } = newTokenText(cluster, newBytes);
  const hash = hashOf(token);
  const nowMs = Math.floor(systemNow().wallMs);
  const grant = signGrant(operatorKeys, { id, hash, expiresMs: nowMs + wanted.expires_in_seconds * 1000 }, nowMs);
  const body = { ...wanted, signed: { id, hash, ...grant } };
  return { ...(await client.call(API.createToken, { body })), token };
}

async function list(options: ClusterOptions): Promise<void> {
  const client = await agentOf(await loadFleet(options), options);
  const { tokens: apiTokens, join_tokens: joins = [] } = await client.call(API.listTokens);
  // A token without a name is shown by the networks that may use it.
  const tokens = [...apiTokens, ...joins];
  print(options.output, tokens, () => {
    const rows = tokens.map(
      ({ id, name, right, expires, apps = ["all"], created = "-", by = "-", problem = "-", networks = [] }) => {
        return [id, name || networks.join() || "-", right, expires, apps.join(), created, by, problem];
      },
    );
    return renderTable(["id", "name", "right", "expires", "apps", "created", "by", "refused because"], rows);
  });
}

async function extend(idOrToken: string, options: ClusterOptions & { readonly expires: string }): Promise<void> {
  const id = idInToken(idOrToken) ?? idInJoinToken(idOrToken) ?? idOrToken;
  const seconds = secondsIn(options.expires);
  const extended = await extendToken(await loadFleet(options), clusterOf(options), id, seconds);
  print(options.output, extended, () => `${id} is valid until ${extended.expires}\n`);
}

async function callers(options: ClusterOptions): Promise<void> {
  const agents = agentsOfCluster(await loadFleet(options), clusterOf(options));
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
