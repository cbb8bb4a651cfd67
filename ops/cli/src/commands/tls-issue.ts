/**
 * Implements the `patina tls` commands that create certificates in local directories. `ca` creates a cluster's CA (an
 * "authority" in the code). With that CA, `client` signs a certificate for an API user, and `issue` signs one for a
 * member, which is an agent identified by its node id. Each command ends by printing how to use the new files.
 */
import { isIP } from "node:net";
import { AppError, isNodeId, type NodeId } from "@patina/base";
import { DataDir } from "@patina/data-dir";
import {
  createAuthorityDir,
  issueClient,
  issueMember,
  MEMBER_DAYS,
  memberPathsIn,
  openAuthorityDir,
  renewMember,
} from "@patina/provisioning";
import { memberUri, type Role } from "@patina/security";
import { pc } from "../colours.js";
import { note } from "../output.js";

const CLUSTER_NAME = /^[a-z0-9][a-z0-9-]{0,62}$/;
const HOST_NAME = /^[a-z0-9*]([\w.-]{0,252}[\w])?$/i;
const DAYS_MAX = 36_500;

export async function makeAuthority(
  dir: string,
  { region: cluster, days, replace }: { region: string; days: string; replace?: boolean },
): Promise<void> {
  if (!CLUSTER_NAME.test(cluster)) {
    throw new AppError("bad-request", `${cluster}: a region's name must be lower-case letters, digits and dashes`);
  }
  const made = await createAuthorityDir(dir, { cluster, days: daysOf(days), replace: replace === true });
  note(`${dir} holds the CA of ${pc.bold(cluster)}: anyone with ca.key can create members`);
  if (made.takesOver)
    note(
      "Before you renew any member, copy ca.crt, which trusts the old CA too, to every member. For a region, also copy it to borders.authorities of every router.",
    );
  note(pc.dim(`  patina tls issue --ca ${dir} --out DIR`));
}

interface ClientFlags {
  readonly ca: string;
  readonly out: string;
  readonly name: string;
  readonly right: string;
  readonly days: string;
}

export async function client({ ca, out, name, right, days }: ClientFlags): Promise<void> {
  const issued = await issueClient(out, await openAuthorityDir(ca), { name, right, days: daysOf(days) });
  note(`${out} has ${pc.bold(issued.uri)}, valid until ${new Date(issued.untilMs).toISOString()}`);
  note(pc.dim(`  export PATINA_IDENTITY=${out}`));
}

interface IssueFlags {
  readonly ca: string;
  readonly out: string;
  readonly role: Role;
  readonly node?: string;
  readonly nodeDir?: string;
  readonly days: string;
  readonly host?: readonly string[];
  readonly renew?: boolean;
}

export async function issue({ ca, out, role, node, nodeDir, days, host: hosts, renew }: IssueFlags): Promise<void> {
  const wrong = hosts?.find((host) => isIP(host) === 0 && !HOST_NAME.test(host));
  if (wrong !== undefined)
    throw new AppError("bad-request", `--host ${wrong}: not a name or an address without a port`);
  const authority = await openAuthorityDir(ca);
  if (renew === true && (node ?? nodeDir) !== undefined) {
    throw new AppError("bad-request", "--renew keeps the node that the certificate names");
  }
  if (node !== undefined && !isNodeId(node)) throw new AppError("bad-request", `--node ${node}: not 32 hex digits`);
  const existingNode = node ?? (nodeDir === undefined ? undefined : nodeIn(nodeDir));
  const member =
    renew === true
      ? await renewMember(out, authority, { days: daysOf(days), hosts })
      : await issueMember(out, authority, { role, node: existingNode, days: daysOf(days), hosts: hosts ?? [] });
  const paths = memberPathsIn(out);
  note(`${out} is ${pc.bold(memberUri(member))}`);
  // The default lifetime is expected to end with the CA's, so only a shortened explicit --days is worth a note.
  if (member.isCutShort && daysOf(days) !== MEMBER_DAYS) {
    note(
      `The certificate is valid only until ${new Date(member.untilMs).toISOString()}, when its CA expires: see patina tls ca --replace`,
    );
  }
  note(pc.dim(`  [gossip]\n  keyring = "${paths.keyring}"\n`));
  note(pc.dim(`  [gossip.tls]\n  ca = "${paths.ca}"\n  cert = "${paths.cert}"\n  key = "${paths.key}"`));
}

function nodeIn(dir: string): NodeId {
  const node = DataDir.nodeIdIn(dir);
  if (node !== undefined) return node;
  throw new AppError("bad-request", `--node-dir ${dir}: no agent has ever run there`, {
    hint: "Name its data directory; without --node-dir, an empty directory adopts the certificate's id.",
  });
}

function daysOf(text: string): number {
  const days = Number(text);
  if (Number.isFinite(days) && days > 0 && days <= DAYS_MAX) return days;
  throw new AppError("bad-request", `--days ${text}: not a number up to ${DAYS_MAX}`);
}
