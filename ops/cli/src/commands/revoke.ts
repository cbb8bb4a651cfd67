/**
 * Implements `patina revoke token|certificate|list`. A revocation permanently invalidates one credential, and by
 * default also the tokens that were created with it.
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
import { confirmOrReportDryRun, type DestructiveFlags, withDestructiveOptions } from "../operations/destructive.ts";
import { clusterOf, type ClusterOptions, loadFleet, withCluster } from "../options/options.ts";
import { note, print, renderTable } from "../output.ts";
import {
  chosenToKeep,
  issuedLines,
  type KeepFlags,
  takeOverTokens,
  tokenPlan,
  tokensRevokedWith,
} from "../steps/issued-tokens.ts";
import { revokeAtEach, revokeCredential, type Revoked, revokedText } from "../steps/revoking.ts";

type Flags = ClusterOptions & DestructiveFlags;
type TokenFlags = Flags & { join?: boolean; keepIssued?: boolean };

export function addRevoke(program: Command): void {
  const revoke = program.command("revoke");
  const revoking = (command: Command): Command => withDestructiveOptions(withCluster(command));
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
    .action(revokeCertificate);
  withCluster(revoke.command("list").description("list the revoked credentials")).action(list);
}

/** Revokes an API token, or a join token. `given` is the token or its id. */
async function token(given: string, options: TokenFlags): Promise<void> {
  const fleet = await loadFleet(options);
  const cluster = clusterOf(options);
  const isWholeJoinToken = idInJoinToken(given) !== undefined;
  // `--keep-issued` applies only to API tokens.
  const keepsIssuedTokens = options.keepIssued === true && !isWholeJoinToken;
  if (keepsIssuedTokens) return revokeKeepingIssuedTokens(fleet, cluster, given, options);

  const decodedJoinToken = isWholeJoinToken ? await readJoinToken(given) : undefined;
  const id = decodedJoinToken?.id ?? idInToken(given) ?? given;
  // A bare id does not reveal the kind of token, so the user can add `--join`.
  const isJoinToken = decodedJoinToken !== undefined || options.join === true;
  if (isJoinToken) assertJoinsCluster(decodedJoinToken?.region, cluster);
  else await assertKnown(fleet, cluster, id);
  return revokeWithIssuedTokens(fleet, cluster, id, options);
}

/** Revokes an API token, but keeps the tokens that were created with it. */
async function revokeKeepingIssuedTokens(fleet: Fleet, cluster: string, given: string, options: TokenFlags) {
  const id = idInToken(given) ?? given;
  // In a real run, the agents reject an unknown id. A dry run sends no revocation, so the id is checked here.
  if (options.dryRun === true) await assertKnown(fleet, cluster, id);
  const agents = agentsOfCluster(fleet, cluster);
  if (!(await confirmOrReportDryRun(options, await tokenPlan(fleet, cluster, id, options)))) return;
  const request = { path: { id }, query: { issued: "keep" } };
  const answer = await revokeAtEach(agents, cluster, async (client) => client.call(API.revokeToken, request));
  print(options.output, answer, () => revokedText(id, answer));
}

/** Revokes a token of either kind, together with the tokens that were created with it. */
async function revokeWithIssuedTokens(fleet: Fleet, cluster: string, id: string, options: Flags): Promise<void> {
  if (!(await confirmOrReportDryRun(options, await tokenPlan(fleet, cluster, id, {})))) return;
  const answer = await revokeCredential(fleet, cluster, tokenId(id));
  const others = (answer.tokens ?? []).filter((it) => it.id !== id);
  print(options.output, answer, () => revokedText(`token ${id}`, { ...answer, tokens: others }));
}

/**
 * Throws unless the join token can be for `cluster`. A join token is created offline, so the cluster may not know the
 * token, and only the token's region can be checked. `tokenRegion` is undefined if the user gave just an id.
 */
function assertJoinsCluster(tokenRegion: string | undefined, cluster: string): void {
  const isForOtherRegion = tokenRegion !== undefined && tokenRegion !== cluster;
  if (cluster === GLOBAL_CLUSTER || isForOtherRegion)
    throw new AppError("bad-request", `this token is not for joining ${cluster}`, {
      hint: `Write --region ${tokenRegion ?? "REGION"}.`,
    });
}

/**
 * Throws unless the cluster knows the token. `revokeCredential` succeeds for any id, so a typo would otherwise go
 * unnoticed. A token that no longer exists still counts as known if other tokens were created with it.
 */
async function assertKnown(fleet: Fleet, cluster: string, id: string): Promise<void> {
  const client = await findAgent(agentsOfCluster(fleet, cluster), cluster);
  const { tokens, join_tokens: joins = [] } = await client.call(API.listTokens);
  if ([...tokens, ...joins].some((it) => it.id === id || it.issuers?.includes(tokenId(id)) === true)) return;
  throw new AppError("row-absent", `${cluster} has no token ${id.slice(0, 16)}`, {
    hint: `\`patina token list ${clusterFlag(cluster)}\` shows its tokens. For the id of a join token, add --join.`,
  });
}

async function list(options: ClusterOptions): Promise<void> {
  const cluster = clusterOf(options);
  const client = await findAgent(agentsOfCluster(await loadFleet(options), cluster), cluster);
  const { revocations } = await client.call(API.listRevocations);
  print(options.output, revocations, () =>
    renderTable(
      ["credential", "revoked", "by"],
      revocations.map(({ id, at, by }) => [id, at, by]),
    ),
  );
}

const SERIAL = /^[0-9a-f:]{16,60}$/i;

async function revokeCertificate(given: string, options: Flags & KeepFlags): Promise<void> {
  const fleet = await loadFleet(options);
  const cluster = clusterOf(options);
  const isSerial = !existsSync(given) && SERIAL.test(given);
  const serial = isSerial ? given : await serialIn(given, cluster);
  // The earlier certificates that this one replaced are revoked too. The newest comes last, because this command may be
  // authenticating with it.
  const replaced = isSerial ? [] : replacedSerials(given);
  const ids = [...replaced, serial].map(certificateId);
  const issuedTokens = await tokensRevokedWith(fleet, cluster, ids);
  const tokensToKeep = chosenToKeep(issuedTokens, options);
  const earlier = replaced.length === 0 ? "" : `, with the ${replaced.length} that it replaced,`;
  const subject = `certificate ${serial}${earlier}`;
  const plan = [`revoke ${subject} in ${cluster} permanently`, ...issuedLines(issuedTokens, tokensToKeep)];
  if (!(await confirmOrReportDryRun(options, plan))) return;

  const takenOver = await takeOverTokens(fleet, cluster, ids, tokensToKeep);
  const revokedTokens: NonNullable<Revoked["tokens"]>[number][] = [];
  for (const id of ids) {
    const { tokens = [] } = await revokeCredential(fleet, cluster, id, takenOver);
    revokedTokens.push(...tokens);
  }
  const answer = { revoked: certificateId(serial), replaced, tokens: revokedTokens, kept: tokensToKeep };
  print(options.output, answer, () => revokedText(subject, answer));

  const hasIssuedTokens = revokedTokens.length + tokensToKeep.length > 0;
  if (isSerial && !hasIssuedTokens)
    note("Agents keep no list of certificates, so they cannot check this serial number. Make sure that it is correct.");
  if (callerCertificateId(fleet, cluster) === answer.revoked)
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

function callerCertificateId(fleet: Fleet, cluster: string): string | undefined {
  const keys = certificateFor(fleet, cluster, process.env);
  return keys && certificateId(new X509Certificate(keys.certificate).serialNumber);
}
