/**
 * Implements `patina tls ca|issue|client|show|rotate`, which manage certificates and keys by hand. Each cluster has a
 * CA (an "authority" in the code), which signs member certificates for agents and client certificates for API users.
 * The cluster also has a keyring, whose keys encrypt gossip datagrams and are numbered by epoch. These commands work
 * only on local files.
 */
import { LEVELS } from "@patina/api";
import { AUTHORITY_DAYS, MEMBER_DAYS, showFile } from "@patina/provisioning";
import {
  formatKeyring,
  installKey,
  type Keyring,
  newestEpoch,
  parseKeyring,
  readSecret,
  removeOldKeys,
  useNewestKey,
} from "@patina/security";
import { newKey, systemNow, writeSecret } from "@patina/system";
import { Argument, type Command, Option } from "commander";
import { pc } from "../colours.js";
import { note, type OutputFormat, print, renderTable } from "../output.js";
import { outputOption } from "./output-option.js";
import { globalOption } from "./region-option.js";
import { client, issue, makeAuthority } from "./tls-issue.js";

/**
 * Client certificates expire sooner than member certificates. Agents keep no list of them, so a forgotten one would
 * never be revoked.
 */
const CLIENT_DAYS = 90;

export function addTls(program: Command): void {
  const tls = program.command("tls").description("create and inspect certificates and keys by hand");
  const ca: Command = tls
    .command("ca")
    .description("create a cluster's certificate authority and keyring")
    .argument("<dir>", "the directory for the CA; keep it off the agents' hosts")
    .requiredOption("--region <region>", "the region for which the CA issues certificates")
    .addOption(globalOption())
    .addOption(new Option("--cluster <name>", "the former name of --region").hideHelp())
    .on("option:cluster", (name: string) => ca.parseOptions(["--region", name]))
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
    .action(client);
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
