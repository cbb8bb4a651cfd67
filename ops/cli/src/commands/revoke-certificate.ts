/**
 * Implements `patina revoke certificate`, which permanently revokes a client certificate, given as a file or a serial
 * number. Tokens that were created with the certificate are revoked with it. With `--keep` or `--keep-issued`, the user
 * takes such tokens over as their new issuer instead, so that they stay valid.
 */
import { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { AppError } from "@patina/base";
import { clusterFlag, shellWord } from "@patina/health";
import { certificateFor, type Fleet } from "@patina/operator";
import { replacedSerials, showFile } from "@patina/provisioning";
import { certificateId } from "@patina/security";
import { systemNow } from "@patina/system";
import { confirmOrReportDryRun, type DestructiveFlags } from "../operations/destructive.js";
import { note, print } from "../output.js";
import { clusterOf, type ClusterOptions } from "./cluster-option.js";
import { chosenToKeep, issuedLines, type KeepFlags, takeOverTokens, tokensRevokedWith } from "./issued-tokens.js";
import { loadFleet } from "./options.js";
import { revokeCredential, type Revoked, revokedText } from "./revoking.js";

type Flags = ClusterOptions & DestructiveFlags;

const SERIAL = /^[0-9a-f:]{16,60}$/i;

export async function certificate(given: string, options: Flags & KeepFlags): Promise<void> {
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
