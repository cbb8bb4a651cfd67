/**
 * Implements `patina fleet settings`, which prints the commands that give a new fleet directory the settings of this
 * one. A rebuilt fleet cannot take them from the checkpoint store, because whoever can write there would then configure
 * every host. The commands name each secret by a variable or a file, so they can be kept in version control.
 */
import { clusterFlag, shellWord } from "@patina/health";
import {
  checkpointsUrlOf,
  composeNamesOf,
  dnsAllowText,
  FleetDir,
  type FleetPlan,
  hasS3Identity,
  isClusterStore,
} from "@patina/provisioning";
import { note, type OutputFormat, print } from "../../output.ts";

/** A command or some of its flags, with the secrets that the operator has to supply for it. */
interface Part {
  readonly text: string;
  readonly needs?: readonly string[];
}

/** A URL with a user or a query, either of which may hold a credential. */
const PRIVATE_URL = /(\w+:\/\/\S*[@?]\S*)/;
/** `--location` accepts no exponent, which a smaller number would be printed with. */
const COORDINATE_DECIMALS = 6;

export function printSettings({ dir, output }: { readonly dir: string; readonly output: OutputFormat }): void {
  const fleet = new FleetDir(dir);
  const plan = fleet.read();
  const ownStores = Object.entries(plan.own_stores ?? {}).filter(([cluster]) => !plan.retired.includes(cluster));
  const parts = [initCommand(fleet, plan), ...ownStores.map(([cluster, url]) => setStoreCommand(fleet, cluster, url))];
  const commands = parts.map(({ text }) => text);
  const needs = parts.flatMap((part) => part.needs ?? []);
  const comments = [
    "These commands recreate the fleet's settings. See ops/runbooks/lost-everything.md.",
    ...needs.map((need) => `Needs ${need}.`),
    ...plan.retired.map((region) => `The retired region ${region} is left out.`),
  ];
  print(output, { commands, needs }, () => [...comments.map((line) => `# ${line}`), ...commands, ""].join("\n"));
}

function initCommand(fleet: FleetDir, plan: FleetPlan): Part {
  const { regions, locations, standalone, retention, dns, register } = plan;
  const located = Object.entries(locations).filter(([region]) => regions.includes(region));
  const rounded = (degrees: number): number => Number(degrees.toFixed(COORDINATE_DECIMALS));
  return commandOf([
    { text: `patina fleet init ${regions.map(clusterFlag).join(" ")}${standalone === true ? " --standalone" : ""}` },
    ...located.map(([region, { lat, lon }]) => ({ text: `--location ${region}=${rounded(lat)},${rounded(lon)}` })),
    flag("--checkpoints", checkpointsUrlOf(plan)),
    layoutFlag(fleet, plan),
    flag("--retention", retention),
    ...variablesInUse(fleet, plan).map((name) => ({ text: `--env ${name}`, needs: [`the variable ${name}`] })),
    flag("--compose-names", composeNamesOf(plan)),
    flag("--dns", dns),
    flag("--dns-allow", dnsAllowText(plan)),
    register === undefined ? undefined : registerFlag(register),
  ]);
}

function layoutFlag(fleet: FleetDir, plan: FleetPlan): Part | undefined {
  if (checkpointsUrlOf(plan) === undefined) return undefined;
  if (plan.cluster_stores !== undefined)
    return { text: plan.cluster_stores.mode === "signed" ? "--sign" : "--encrypt" };
  const hasKey = fleet.repairAndReadStoreKey() !== undefined;
  return hasKey ? keyFlag("checkpoint-key.json", "checkpoint-key.json") : { text: "--no-encrypt" };
}

function setStoreCommand(fleet: FleetDir, cluster: string, url: string): Part {
  const file = `${cluster}.env`;
  const key = keyFlag(`${cluster}.checkpoint-key.json`, `stores/${cluster}/checkpoint-key.json`);
  const isBelowFleetUrl = isClusterStore(fleet.read().cluster_stores?.url, cluster, url);
  if (isBelowFleetUrl && fleet.secretsOf(cluster).savedCredentials(url) === "fleet")
    return commandOf([{ text: `patina fleet set-store ${clusterFlag(cluster)}` }, key]);
  return commandOf([
    { text: `patina fleet set-store ${shellWord(url)} ${clusterFlag(cluster)}` },
    key,
    hasS3Identity(fleet.storeOf(cluster).variables)
      ? { text: `--credentials ${file}`, needs: [`./${file}, with an access key for the store of ${cluster}`] }
      : { text: "--no-credentials" },
  ]);
}

/** The credentials of a shared store stay in the directory after its last cluster has left, but no host gets them. */
function variablesInUse(fleet: FleetDir, plan: FleetPlan): string[] {
  const hasOnlyOwnStores = checkpointsUrlOf(plan) === undefined && plan.own_stores !== undefined;
  return Object.keys(fleet.variables() ?? {}).filter((name) => !(hasOnlyOwnStores && hasS3Identity({ [name]: "" })));
}

function flag(name: string, value: string | undefined): Part | undefined {
  return value === undefined ? undefined : { text: `${name} ${shellWord(value)}` };
}

function keyFlag(file: string, original: string): Part {
  return { text: `--checkpoint-key ${file}`, needs: [`./${file}, a copy of the fleet directory's ${original}`] };
}

/** Replaces each private URL with a variable, without which the shell refuses to run the command. */
function registerFlag(flags: string): Part {
  const needs: string[] = [];
  const pieces = flags.split(PRIVATE_URL).map((piece) => {
    if (!PRIVATE_URL.test(piece)) return piece === "" ? "" : shellWord(piece);
    const name = `REGISTER_URL_${needs.length + 1}`;
    needs.push(`the variable ${name}, for a URL in --register that may contain a secret`);
    return `"\${${name}:?}"`;
  });
  return { text: `--register ${pieces.join("")}`, needs };
}

function commandOf(lines: readonly (Part | undefined)[]): Part {
  const parts = lines.filter((part) => part !== undefined);
  return { text: parts.map(({ text }) => text).join(" \\\n  "), needs: parts.flatMap(({ needs = [] }) => needs) };
}

export function remindToBackUpSettings(): void {
  note("Keep the output of `patina fleet settings` away from this workstation, so that you can rebuild the fleet.");
}
