/**
 * Implements `patina tls ca|issue|client|show|rotate`, which manage certificates and keys by hand. These commands work
 * only on local files.
 */
import { isIP } from "node:net";
import { LEVELS } from "@patina/api";
import { AppError, isNodeId, type NodeId } from "@patina/base";
import { DataDir } from "@patina/data-dir";
import {
  AUTHORITY_DAYS,
  createAuthorityDir,
  issueClient,
  issueMember,
  MEMBER_DAYS,
  memberPathsIn,
  openAuthorityDir,
  renewMember,
  showFile,
} from "@patina/provisioning";
import {
  formatKeyring,
  installKey,
  type Keyring,
  memberUri,
  newestEpoch,
  parseKeyring,
  readSecret,
  removeOldKeys,
  type Role,
  useNewestKey,
} from "@patina/security";
import { newKey, systemNow, writeSecret } from "@patina/system";
import { Argument, type Command, Option } from "commander";
import { pc } from "../colours.ts";
import { outputOption } from "../options/output-option.ts";
import { globalOption } from "../options/region-option.ts";
import { note, type OutputFormat, print, renderTable } from "../output.ts";

/**
 * Client certificates expire sooner than member certificates. Agents keep no list of them, so a forgotten one would
 * never be revoked.
 */
const CLIENT_DAYS = 90;

export function addTls(program: Command): void {
  const tls = program.command("tls");
  tls
    .command("ca")
    .description("create a cluster's certificate authority and keyring")
    .argument("<dir>", "the directory for the CA; keep it off the agents' hosts")
    .requiredOption("--region <region>", "the region for which the CA issues certificates")
    .addOption(globalOption())
    .option("--days <days>", "how long the CA is valid", String(AUTHORITY_DAYS))
    .option("--replace", "replace the existing CA; the new ca.crt trusts both")
    .action(makeAuthority);
  tls
    .command("issue")
    .description("issue a member's certificate and key files")
    .requiredOption("--ca <dir>", "the CA's directory")
    .requiredOption("--out <dir>", "the directory for the member's files")
    .addOption(new Option("--role <role>", "the member's tier").choices(["regional", "global"]).default("regional"))
    .option(
      "--node <id>",
      "the member's node id (default: a new id, which an agent with an empty data directory adopts)",
    )
    .option("--node-dir <dir>", "take the node id from this data directory")
    .option(
      "--host <name...>",
      "the host's DNS names and IP addresses, for HTTPS; --renew keeps the current ones by default",
    )
    .option("--days <days>", "how long the certificate is valid; it never outlasts the CA", String(MEMBER_DAYS))
    .option("--renew", "renew the certificate of the member in --out")
    .action(issue);
  tls
    .command("client")
    .description("issue a certificate for a person or program that calls the HTTP API")
    .requiredOption("--ca <dir>", "the CA's directory")
    .requiredOption(
      "--out <dir>",
      "the directory to write to, for use as PATINA_IDENTITY; it can hold one certificate per cluster",
    )
    .requiredOption("--name <name>", "the holder's name, which appears in logs")
    .addOption(
      new Option("--right <right>", "the permission that the certificate grants").choices(LEVELS).makeOptionMandatory(),
    )
    .option("--days <days>", "how long the certificate is valid", String(CLIENT_DAYS))
    .action(makeClient);
  tls
    .command("show")
    .description("show the contents of a certificate file or keyring")
    .argument("<file>")
    .addOption(outputOption())
    .action(show);
  tls
    .command("rotate")
    .description("rotate the key that encrypts gossip datagrams; complete each step on every member before the next")
    .addArgument(
      new Argument("<step>", "add a new key, start using it, or remove the old keys").choices([
        "install",
        "use",
        "remove",
      ]),
    )
    .argument("<keyring>", "the CA's keyring.json; copy it to every member after each step")
    .action(rotate);
}

async function show(file: string, { output }: { output: OutputFormat }): Promise<void> {
  const shown = await showFile(file, systemNow().wallMs);
  print(output, shown, () => {
    if ("keys" in shown)
      return renderTable(
        ["epoch", "use"],
        shown.keys.map(({ epoch, use }) => [epoch, use]),
      );
    return shown.certificates
      .map((it) => {
        const until = it.expired ? pc.red(`${it.valid_until} (expired)`) : it.valid_until;
        const rows = Object.entries({ ...it, valid_until: until }).filter(([field]) => field !== "expired");
        return renderTable(
          ["field", "value"],
          rows.map(([field, value]) => [field.replace("_", " "), value]),
        );
      })
      .join("\n");
  });
}

const STEPS: Readonly<Record<string, (ring: Keyring) => Keyring>> = {
  install: (ring) => installKey(ring, newKey()),
  use: useNewestKey,
  remove: removeOldKeys,
};

async function rotate(step: string, file: string): Promise<void> {
  const ring = parseKeyring(await readSecret(file, "the keyring"), file);
  const next = STEPS[step]?.(ring) ?? ring;
  writeSecret(file, formatKeyring(next));
  const epochs = next.keys.map(({ epoch }) => epoch).join(", ");
  note(`${file} encrypts with epoch ${next.primary} and accepts ${epochs}`);
  note(pc.dim(`  Copy it to every member, and wait until patina_key_epoch says ${newestEpoch(next)} at all of them.`));
}

const CLUSTER_NAME = /^[a-z0-9][a-z0-9-]{0,62}$/;
const HOST_NAME = /^[a-z0-9*]([\w.-]{0,252}[\w])?$/i;
const DAYS_MAX = 36_500;

async function makeAuthority(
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

async function makeClient({ ca, out, name, right, days }: ClientFlags): Promise<void> {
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

async function issue({ ca, out, role, node, nodeDir, days, host: hosts, renew }: IssueFlags): Promise<void> {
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
