/**
 * Implements `patina revoke token|certificate|host|list`. A revocation permanently invalidates one credential, and by
 * default also the tokens that were created with it. This file identifies the credential and shows the plan, and
 * `revoking.ts` sends the revocation to the agents.
 */
import { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { idInToken } from "@patina/api";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { clusterFlag, shellWord } from "@patina/health";
import { agentsOfCluster, certificateFor, findAgent, type Fleet, GLOBAL_CLUSTER } from "@patina/operator";
import { replacedSerials, showFile } from "@patina/provisioning";
import { certificateId, idInJoinToken, readJoinToken, tokenId } from "@patina/security";
import { systemNow } from "@patina/system";
import { type Command, Option } from "commander";
import { confirmPlan, destructive, type DestructiveFlags } from "../operations/destructive.js";
import { note, print, renderTable } from "../output.js";
import { WorkerHostIndex } from "./worker-host-index.js";
import { clusterOf, type ClusterOptions, withCluster } from "./cluster-option.js";
import {
  chosenToKeep,
  issuedLines,
  type KeepFlags,
  takeOverTokens,
  tokenPlan,
  tokensRevokedWith,
} from "./issued-tokens.js";
import { fleetOf } from "./options.js";
import { findHost, revokeCredential, type Revoked, revokedText, revokeHost } from "./revoking.js";
import { revokeToken } from "./token.js";

type Flags = ClusterOptions & DestructiveFlags;

const SERIAL = /^[0-9a-f:]{16,60}$/i;

export function addRevoke(program: Command): void {
  const revoke = program.command("revoke").description("permanently revoke a token or a client certificate");
  const revoking = (command: Command): Command => destructive(withCluster(command));
  revoking(revoke.command("token").description("revoke an API token or a join token"))
    .argument("<id>", "the token's id, or the token itself")
    .option("--join", "treat the id as a join token's, even if `patina token list` does not show it")
    .addOption(
      new Option(
        "--keep-issued",
        "keep the tokens that were created with this token, for example when a client replaces its own token",
      ).conflicts("join"),
    )
    .action(token);
  revoking(revoke.command("certificate").description("revoke a client certificate from `patina tls client`"))
    .argument("<certificate>", "the certificate's file or serial number")
    .option("--keep-issued", "keep the tokens that were created with this certificate, with you as their issuer")
    .option("--keep <ids>", "like --keep-issued, but keep only these tokens (comma-separated)")
    .action(certificate);
  revoking(revoke.command("host", { hidden: true }).description("shut a host out of gossip, publishing and the API"))
    .argument("<host>", "the host's worker name, address or node id, or a prefix of that id")
    .action(host);
  withCluster(revoke.command("list").description("list the revoked credentials")).action(list);
}

async function token(given: string, options: Flags & { join?: boolean; keepIssued?: boolean }): Promise<void> {
  const fleet = await fleetOf(options);
  const cluster = clusterOf(options);
  // A revocation also invalidates the tokens that this one issued. Keeping those takes the route of `token revoke`.
  if (options.keepIssued === true && idInJoinToken(given) === undefined) {
    // In a real run, the agents report an unknown id.
    if (options.dryRun === true) await assertKnown(fleet, cluster, idInToken(given) ?? given);
    return revokeToken(given, options);
  }
  const joinToken = idInJoinToken(given) === undefined ? undefined : await readJoinToken(given);
  const id = joinToken?.id ?? idInToken(given) ?? given;
  // A join token is created offline, so the cluster may not know it. Only its region can be checked, and only if the
  // whole token was given.
  if (joinToken === undefined && options.join !== true) await assertKnown(fleet, cluster, id);
  else if (cluster === GLOBAL_CLUSTER || cluster !== (joinToken?.region ?? cluster)) {
    const region = joinToken?.region ?? "REGION";
    throw new AppError("bad-request", `this token is not for joining ${cluster}`, {
      hint: `Write --region ${region}.`,
    });
  }
  if (!(await confirmPlan(options, await tokenPlan(fleet, cluster, id, {})))) return;
  const answer = await revokeCredential(fleet, cluster, tokenId(id));
  const others = (answer.tokens ?? []).filter((it) => it.id !== id);
  print(options.output, answer, () => revokedText(`token ${id}`, { ...answer, tokens: others }));
}

/**
 * Throws unless the cluster knows the token. Agents accept a revocation for any id, so a typo would otherwise look like
 * a success. A token that no longer exists still counts as known if it issued other tokens.
 */
async function assertKnown(fleet: Fleet, cluster: string, id: string): Promise<void> {
  const client = await findAgent(agentsOfCluster(fleet, cluster), cluster);
  const { tokens, join_tokens: joins = [] } = await client.call(API.listTokens);
  if ([...tokens, ...joins].some((it) => it.id === id || it.issuers?.includes(tokenId(id)) === true)) return;
  throw new AppError("row-absent", `${cluster} has no token ${id.slice(0, 16)}`, {
    hint: `\`patina token list ${clusterFlag(cluster)}\` shows its tokens. For the id of a join token, add --join.`,
  });
}

async function certificate(given: string, options: Flags & KeepFlags): Promise<void> {
  const fleet = await fleetOf(options);
  const cluster = clusterOf(options);
  const isSerial = !existsSync(given) && SERIAL.test(given);
  const serial = isSerial ? given : await serialIn(given, cluster);
  // The earlier certificates that this one replaced are revoked too. The newest comes last, because this command may be
  // authenticating with it.
  const serials = [...(isSerial ? [] : replacedSerials(given)), serial];
  const revokedTokens: NonNullable<Revoked["tokens"]>[number][] = [];
  const ids = serials.map(certificateId);
  const issued = await tokensRevokedWith(fleet, cluster, ids);
  const kept = chosenToKeep(issued, options);
  const earlier = serials.length === 1 ? "" : `, with the ${serials.length - 1} that it replaced,`;
  const plan = [`revoke certificate ${serial}${earlier} in ${cluster} permanently`, ...issuedLines(issued, kept)];
  if (!(await confirmPlan(options, plan))) return;
  const keep = await takeOverTokens(fleet, cluster, ids, kept);
  for (const id of ids) revokedTokens.push(...((await revokeCredential(fleet, cluster, id, keep)).tokens ?? []));
  const answer = { revoked: certificateId(serial), replaced: serials.slice(0, -1), tokens: revokedTokens, kept };
  print(options.output, answer, () => revokedText(`certificate ${serial}${earlier}`, answer));
  if (isSerial && revokedTokens.length + kept.length === 0)
    note("Agents keep no list of certificates, so they cannot check this serial number. Make sure that it is correct.");
  const callerKeys = certificateFor(fleet, cluster, process.env);
  if (
    callerKeys !== undefined &&
    certificateId(new X509Certificate(callerKeys.certificate).serialNumber) === answer.revoked
  )
    note(
      `This command used that certificate. \`patina tls client --ca DIR --out DIR --name NAME --right operate\` issues a new one for ${cluster}.`,
    );
}

async function serialIn(path: string, cluster: string): Promise<string> {
  const shown = await showFile(path, systemNow().wallMs);
  const [first] = "certificates" in shown ? shown.certificates : [];
  if (first?.client !== undefined && first.cluster === cluster) return first.serial;
  throw new AppError("bad-request", `${path} is not a client certificate for ${cluster}`, {
    hint: `\`patina tls show ${shellWord(path)}\` describes it. For a member's certificate, use \`patina workers remove NAME ${clusterFlag(cluster)} --revoke\`.`,
  });
}

async function host(given: string, options: Flags): Promise<void> {
  const fleet = await fleetOf(options);
  const cluster = clusterOf(options);
  const { node, api, worker = "NAME" } = await findHost(fleet, cluster, given);
  if (!(await confirmPlan(options, [`shut ${given} (node ${node}) out of the fleet permanently`]))) return;
  const hostIndex = await WorkerHostIndex.at(fleet.regions[cluster]?.filter((it) => it.api !== api) ?? []);
  const answer = await revokeHost(fleet, cluster, node, api);
  print(options.output, answer, () => revokedText(`host ${given} (node ${node})`, answer));
  const next =
    cluster === GLOBAL_CLUSTER
      ? `patina workers remove ${node.slice(0, 8)} --global`
      : (hostIndex.removalCommand(node, cluster) ?? `patina workers remove ${shellWord(worker)} --region ${cluster}`);
  note(
    `Its peers will soon declare it dead. Then run: ${next}. If the host is compromised, see ops/guide/operate/keys.md.`,
  );
}

async function list(options: ClusterOptions): Promise<void> {
  const cluster = clusterOf(options);
  const client = await findAgent(agentsOfCluster(await fleetOf(options), cluster), cluster);
  const { revocations } = await client.call(API.listRevocations);
  print(options.output, revocations, () =>
    renderTable(
      ["credential", "revoked", "by"],
      revocations.map(({ id, at, by }) => [id, at, by]),
    ),
  );
}
