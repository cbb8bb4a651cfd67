/**
 * Implements `patina fleet init` and `patina region add`, which create or update the fleet directory on the operator's
 * workstation. They validate the settings, create a CA for the global tier and for each region, and save the checkpoint
 * key. No host is contacted: hosts receive the settings later, in their join bundles.
 */
import { isIP } from "node:net";
import { resolve } from "node:path";
import { AppError } from "@patina/base";
import { type KeyRing, openObjectStore, type RetentionName } from "@patina/checkpoint";
import { shellWord } from "@patina/health";
import { GLOBAL_CLUSTER, isSameStore } from "@patina/operator";
import { AGENT_PORTS, CLUSTER_NAME, FleetDir, type FleetPlan, variablesSchema } from "@patina/provisioning";
import { pc } from "../colours.js";
import { note } from "../output.js";
import { chosenKey, type KeyFlags, noteKeyBackup } from "./fleet-store.js";
import { regionMissing } from "./region-option.js";

export interface InitFlags extends KeyFlags {
  readonly region?: readonly string[];
  readonly dir: string;
  readonly checkpoints?: string;
  readonly retention?: RetentionName | "none";
  readonly location: readonly string[];
  readonly standalone?: boolean;
  /** Here and in the next two fields, false comes from the flag's `--no-` form, and removes the setting. */
  readonly dns?: string | false;
  readonly register?: string | false;
  readonly env?: readonly string[] | false;
}

const PORT_MAX = 65_535;

/**
 * Adds regions to an existing fleet. Throws `fleet-unknown` if the directory has none, so that a wrong `--dir` does not
 * create a second fleet.
 */
export async function addRegions(flags: InitFlags): Promise<void> {
  new FleetDir(flags.dir).read();
  await init(flags);
}

export async function init(flags: InitFlags): Promise<void> {
  const { region: regions = [], dir, checkpoints, retention, location, standalone, dns, register, env } = flags;
  if (typeof dns === "string") checkDns(dns);
  if (typeof register === "string") await checkRegister(register);
  if (checkpoints !== undefined) openObjectStore(checkpoints); // This only validates the URL.
  const wrong = regions.find((region) => !CLUSTER_NAME.test(region) || region === GLOBAL_CLUSTER);
  if (wrong !== undefined) {
    throw new AppError("bad-request", `${wrong} cannot be a region's name: use lower-case letters, digits and dashes`);
  }
  const fleet = new FleetDir(dir);
  if (fleet.isNew && regions.length === 0) throw regionMissing(false);
  const locations = Object.fromEntries(location.map((text) => locationIn(text, regions)));
  const before = fleet.isNew ? undefined : fleet.read();
  const settings = { checkpoints, retention, locations, standalone, dns, register };
  fleet.planWith(regions, settings); // Rejects invalid settings before anything is written.
  if (before !== undefined) checkSecondRegion(before, regions);
  // `--no-env` clears the saved variables, and `--env` adds to them. Undefined leaves them as they are.
  const variables = env === false ? {} : env && { ...fleet.variables(), ...Object.fromEntries(env.map(variableOf)) };
  const key = await keyOf(fleet, before, flags);
  // The key is saved first. Otherwise an interruption could leave a fleet that appears to use no key.
  if (key !== undefined) fleet.keys.prepare(key.store, key.ring);
  if (variables !== undefined) fleet.writeVariables(variables);
  const { machines, standalone: isStandalone } = await fleet.init(regions, settings);
  const relistedHosts = machines
    .filter(({ cluster }) => before?.retired.includes(cluster) === true)
    .map(({ name }) => name);
  if (relistedHosts.length > 0) note(`These hosts of a retired region are listed again: ${relistedHosts.join(", ")}.`);
  if (key !== undefined) {
    const isKept = flags.checkpointKey === undefined && fleet.keys.present()?.names === key.ring.names;
    if (isKept) note(`The fleet already has a key for ${key.ring.mode} checkpoints, so no new key was generated.`);
    fleet.adoptKey(key.store);
    noteKeyBackup(fleet);
  }
  if (machines.length > 0) noteOtherStore(before?.checkpoints, checkpoints);
  if (checkpoints !== undefined) {
    note(
      `The checkpoint store has not been tested. To test it, run \`patina checkpoint doctor ${shellWord(checkpoints)}\` on a host that has access to it.`,
    );
  }
  if (regions.length === 0) return note(`${dir} is updated. Hosts get the new settings from \`patina fleet renew\`.`);
  note(
    `${dir} holds the CAs of the global tier and of ${regions.join(", ")}. Back it up, because you cannot add hosts without it.`,
  );
  if (machines.some(({ cluster }) => cluster === GLOBAL_CLUSTER)) {
    note(
      "Run `patina fleet renew --global --ssh`, or join the routers again by hand, so that the global tier accepts the new regions.",
    );
  }
  // Suggest the next step. A new fleet that is not standalone needs its routers first.
  const cluster = isStandalone === true || machines.length > 0 ? `--region ${regions[0]}` : "--global";
  note(pc.dim(`  patina fleet add NAME ${cluster} --address HOST --ssh`));
  note(pc.dim(`  export PATINA_IDENTITY=${resolve(fleet.operator)}     # for --addr and contexts`));
}

/**
 * Checks that a formerly standalone fleet is ready for a second region. Its workers report other regions' apps as
 * absent until a router has contacted them. A router that is listed in the directory may not be running yet, so the
 * operator is warned even then.
 */
function checkSecondRegion(
  { regions, existing_regions: existing, machines }: FleetPlan,
  added: readonly string[],
): void {
  const [onlyRegion = "", ...others] = regions;
  // `existing_regions` lists the regions that were running before the fleet got routers.
  const wasStandalone = others.length === 0 && existing?.includes(onlyRegion) === true;
  if (!wasStandalone || added.every((region) => region === onlyRegion)) return;
  if (machines.every(({ cluster }) => cluster !== GLOBAL_CLUSTER)) {
    throw new AppError("bad-request", `${onlyRegion} ran standalone, and a second region needs routers`, {
      hint: "Add routers first: `patina fleet add router-1 --global --address HOST --ssh`.",
    });
  }
  note(
    `Before you start apps in the new region, check that \`patina status\` shows the routers as ready. Until a router has reached ${onlyRegion}, its workers report those apps as absent.`,
  );
}

async function checkRegister(flags: string): Promise<void> {
  const words = (await import("./join.js")).parseRegisterFlags(flags);
  if (/--services[ =](?!\/)/.test(words.join(" "))) {
    throw new AppError("bad-request", "--register: --services needs an absolute path on the workers", {
      hint: "Write --register '--services /etc/patina/services'.",
    });
  }
}

function checkDns(text: string): void {
  const [, ipv4, ipv6, port] = /^(?:([\d.]+):|\[(.*:.*)\]:)?([1-9]\d*)$/.exec(text) ?? [];
  const hint = "Write --dns 8600 for all addresses of each worker, or --dns 127.0.0.1:8600.";
  if (port === undefined || Number(port) > PORT_MAX || isIP(ipv4 ?? ipv6 ?? "::") === 0)
    throw new AppError("bad-request", `--dns ${text}: must be a port, or an IP address with a port`, { hint });
  if (AGENT_PORTS.includes(Number(port)))
    throw new AppError("bad-request", `--dns ${text}: the agents need that port themselves`, { hint });
}

/** Reads a variable named by `--env` from the environment. Errors never quote the value, which may be a secret. */
function variableOf(name: string): [string, string] {
  const hint = "Export the variable, and give only its name, as in --env AWS_ACCESS_KEY_ID.";
  if (!variablesSchema.keyType.safeParse(name).success)
    throw new AppError("bad-request", "--env takes the names of variables", { hint });
  const { data: value } = variablesSchema.valueType.safeParse(process.env[name]);
  if (value !== undefined) return [name, value];
  throw new AppError("bad-request", `--env ${name}: the variable is unset or empty, or has a control character`, {
    hint,
  });
}

function noteOtherStore(former: string | undefined, next: string | undefined): void {
  if (former === undefined || next === undefined || former === next) return;
  note(
    isSameStore(former, next)
      ? "This is the same store with different parameters, so nothing needs to be moved."
      : `Only the setting has changed: nothing was copied from ${former}. To move a running fleet, set --checkpoints back to that store, and run \`patina fleet move-store URL\`.`,
  );
}

/**
 * Returns the checkpoint key that the flags select, if any. Throws `sealing-mismatch` if that key would lock existing
 * hosts out of their store.
 */
async function keyOf(
  { keys }: FleetDir,
  before: ReturnType<FleetDir["read"]> | undefined,
  flags: InitFlags,
): Promise<{ store: string; ring: KeyRing } | undefined> {
  const currentKey = keys.present();
  const url = flags.checkpoints ?? before?.checkpoints;
  // Reuse a key that an interrupted run created, because the operator may already have backed it up.
  const existingKey = currentKey ?? (url === undefined ? undefined : keys.prepared(openObjectStore(url).url));
  const ring = await chosenKey(flags, existingKey);
  if (ring === undefined) return undefined;
  if (url === undefined) throw new AppError("bad-request", "a key needs a store", { hint: "Add --checkpoints URL." });
  const isInUse = before !== undefined && before.machines.length > 0 && isSameStore(before.checkpoints, url);
  // Two rings with the same `names` are versions of the same key file. If the directory has no key, `--checkpoint-key`
  // is accepted, because hosts may already have that key in their local settings.
  const isKeyOfHosts = currentKey === undefined ? flags.checkpointKey !== undefined : currentKey.names === ring.names;
  if (!isInUse || isKeyOfHosts) return { store: openObjectStore(url).url, ring };
  throw new AppError(
    "sealing-mismatch",
    `the fleet's hosts use ${url} with ${currentKey === undefined ? "no" : "another"} key`,
    {
      hint: "`patina fleet move-store NEW-URL --encrypt` gives a running fleet a new key.",
    },
  );
}

function locationIn(text: string, regions: readonly string[]): [string, { lat: number; lon: number }] {
  const [, region = "", lat, lon] = /^(.+)=(-?[\d.]+),(-?[\d.]+)$/.exec(text) ?? [];
  const location = { lat: Number(lat), lon: Number(lon) };
  if (regions.includes(region) && Math.abs(location.lat) <= 90 && Math.abs(location.lon) <= 180)
    return [region, location];
  throw new AppError(
    "bad-request",
    `--location ${text}: must name a region from --region, with its latitude and longitude`,
    {
      hint: "Write --location iad=38.9,-77.5.",
    },
  );
}
