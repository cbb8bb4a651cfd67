/**
 * Implements `patina fleet init` and `patina region add`, which create or update the fleet directory on the operator's
 * workstation.
 *
 * The commands first validate everything, then write the directory, and finally tell the operator what to do next. No
 * host is contacted: hosts receive the settings later, in their join bundles.
 */
import { isIP } from "node:net";
import { resolve } from "node:path";
import { AppError } from "@patina/base";
import { enclosingUrl, openObjectStore, outOfReachError, type RetentionName } from "@patina/checkpoint";
import { shellWord } from "@patina/health";
import { GLOBAL_CLUSTER, isSameStore, placeOfStore } from "@patina/operator";
import {
  AGENT_PORTS,
  assertSeparateStore,
  checkpointsUrlOf,
  CLUSTER_NAME,
  composeNamesOf,
  FleetDir,
  type FleetPlan,
  isPresumedNew,
  type KeyChoice,
  NEW_FLEET,
  parseDnsAllow,
  variablesSchema,
  withDefaultsBack,
  withLayout,
} from "@patina/provisioning";
import { pc } from "../../colours.ts";
import { missingRegionError } from "../../options/region-option.ts";
import { note } from "../../output.ts";
import { chooseClusterStores, noteIfRebuilt, readLayout, saveWithStores } from "./cluster-stores.ts";
import { remindToBackUpSettings } from "./settings.ts";
import { assertUnsharedKey, type KeyFlags, keyForInit, makeKeyCurrent, requestOf } from "./store-key.ts";

export interface InitFlags extends KeyFlags {
  readonly region?: readonly string[];
  readonly dir: string;
  readonly checkpoints?: string;
  readonly retention?: RetentionName | "none";
  readonly location: readonly string[];
  /** A standalone fleet has one region, and no routers. */
  readonly standalone?: boolean;
  /** False for `--no-dns`, which removes the setting. */
  readonly dns?: string | false;
  readonly dnsAllow?: string;
  /** False for `--no-register`, which removes the setting. */
  readonly register?: string | false;
  readonly composeNames?: FleetPlan["compose_names"];
  /** False for `--no-env`, which removes the saved variables. */
  readonly env?: readonly string[] | false;
}

/**
 * Adds regions to an existing fleet. `read` throws `fleet-unknown` if the directory holds no fleet, so that a wrong
 * `--dir` does not create a second fleet.
 */
export async function addRegions(flags: InitFlags): Promise<void> {
  new FleetDir(flags.dir).read();
  await init(flags);
}

export async function init(flags: InitFlags): Promise<void> {
  const { region: regions = [], dir, checkpoints, retention, location, standalone, dns, register } = flags;

  if (typeof dns === "string") checkDns(dns);
  if (typeof register === "string") await checkRegister(register);
  if (checkpoints !== undefined) openObjectStore(checkpoints); // This only validates the URL.
  checkRegionNames(regions);
  const dnsAllow = flags.dnsAllow === undefined ? undefined : parseDnsAllow(flags.dnsAllow);

  const fleet = new FleetDir(dir);
  if (fleet.isNew && regions.length === 0) throw missingRegionError(false);
  const locations = Object.fromEntries(location.map((text) => parseLocationFlag(text, regions)));
  const before = fleet.isNew ? undefined : fleet.read();
  const settings = {
    retention,
    locations,
    standalone,
    dns,
    register,
    compose_names: flags.composeNames,
    dns_allow: dnsAllow,
  };
  const updated = { ...fleet.planWith(regions, settings), ...(fleet.isNew && NEW_FLEET) };
  const leavesUrl = checkpoints !== undefined && !isSameStore(checkpointsUrlOf(updated), checkpoints);
  const planned = leavesUrl ? withDefaultsBack(updated, fleet.keys.readCurrent() !== undefined) : updated;
  if (before !== undefined) checkSecondRegion(before, regions);
  const variables = flags.env === undefined ? undefined : updatedVariables(fleet, flags.env);
  const { plan, stores } = await withCheckpoints(fleet, planned, flags, variables);
  const url = checkpointsUrlOf(plan);
  const key = plan.cluster_stores === undefined ? await keyForInit(fleet, before, url, flags) : undefined;
  if (before !== undefined && key !== undefined) assertUnsharedKey(fleet, key.ring, undefined);

  // Write the directory. `prepare` saves the key before the settings are written. In the opposite order, an
  // interruption would leave settings without a key, and the fleet would appear to use no key.
  if (key !== undefined) fleet.keys.prepare(key.store, key.ring);
  if (variables !== undefined) fleet.writeVariables(variables);
  await saveWithStores(fleet, plan, stores);
  const after = fleet.read();
  noteIfRebuilt(planned, after);
  if (before !== undefined) noteRelistedHosts(before, after); // Adding a retired region brings its hosts back.
  // The settings now name the key's checkpoint store, so the fleet can start to use the saved key.
  if (key !== undefined) makeKeyCurrent(fleet, key, flags);

  if (after.machines.length > 0) noteOtherStore(checkpointsUrlOf(planned), url);
  noteReplacedFlags(before?.register, register);
  if (before !== undefined) noteReplacedChoices(before, after);
  noteNextSteps(fleet, after, flags);
}

/** Applies `--checkpoints` and the key's flags to the plan, and chooses the clusters' stores. Saves nothing. */
async function withCheckpoints(
  fleet: FleetDir,
  before: FleetPlan,
  flags: InitFlags,
  variables: Record<string, string> | undefined,
): Promise<{ plan: FleetPlan; stores: ReturnType<typeof chooseClusterStores> }> {
  const { checkpoints: given } = flags;
  const choice = keyChoiceOf(flags);
  const mode = choice === "plain" || choice === "file" ? undefined : choice;
  const former = checkpointsUrlOf(before);
  const hasClusterStores = before.cluster_stores !== undefined;
  // Agents know only their cluster's URL, so their messages and configuration name that one.
  const url = given === undefined ? former : ((hasClusterStores ? enclosingUrl(given) : undefined) ?? given);
  if (url === undefined && choice !== undefined && choice !== "plain")
    throw new AppError("bad-request", "a key needs a store", { hint: "Add --checkpoints URL." });
  if (given !== undefined) assertSeparateStore(before, url ?? given, undefined);

  const mayChangeLayout = isPresumedNew(before)
    ? (given ?? choice) !== undefined
    : hasClusterStores && (choice !== undefined || placeOfStore(url ?? "") !== placeOfStore(former ?? ""));
  const found =
    url !== undefined && mayChangeLayout ? await readLayout(url, variables ?? fleet.variables()) : undefined;
  const plan = withLayout(before, url, choice, found);
  if (found?.kind === "out-of-reach" && plan.cluster_stores?.url !== undefined)
    throw outOfReachError(plan.cluster_stores.url);
  return { plan, stores: chooseClusterStores(fleet, { before, after: plan }, found, mode) };
}

function keyChoiceOf(flags: InitFlags): KeyChoice {
  const request = requestOf(flags);
  if (request.kind === "generate") return request.mode;
  if (request.kind === "file") return "file";
  return flags.encrypt === false ? "plain" : undefined;
}

/**
 * Throws if a formerly standalone fleet gets a second region before it has a router. Until a router contacts the first
 * region's workers, they report the second region's apps as absent. If the directory does list a router, this function
 * prints a warning instead, because the router may not be running yet.
 */
function checkSecondRegion(
  { regions, existing_regions: regionsOlderThanRouters, machines: hosts }: FleetPlan,
  added: readonly string[],
): void {
  const [onlyRegion = "", ...others] = regions;
  const wasStandalone = others.length === 0 && regionsOlderThanRouters?.includes(onlyRegion) === true;
  const addsAnotherRegion = added.some((region) => region !== onlyRegion);
  if (!wasStandalone || !addsAnotherRegion) return;
  const hasRouter = hosts.some(({ cluster }) => cluster === GLOBAL_CLUSTER);
  if (!hasRouter) {
    throw new AppError("bad-request", `${onlyRegion} ran standalone, and a second region needs routers`, {
      hint: "Add routers first: `patina fleet add router-1 --global --address HOST --ssh`.",
    });
  }
  note(
    `Before you start apps in the new region, check that \`patina status\` shows the routers as ready. Until a router has reached ${onlyRegion}, its workers report those apps as absent.`,
  );
}

/** Returns the environment variables to save. `--env` adds to the saved variables, and `--no-env` clears them. */
function updatedVariables(fleet: FleetDir, env: readonly string[] | false): Record<string, string> {
  if (env === false) return {};
  return { ...fleet.variables(), ...Object.fromEntries(env.map(readEnvVariable)) };
}

const PORT_MAX = 65_535;
/** Matches `8600`, `127.0.0.1:8600` and `[::1]:8600`. */
const LISTEN_ADDRESS = /^(?:([\d.]+):|\[(.*:.*)\]:)?([1-9]\d*)$/;

function checkRegionNames(regions: readonly string[]): void {
  const wrong = regions.find((region) => !CLUSTER_NAME.test(region) || region === GLOBAL_CLUSTER);
  if (wrong === undefined) return;
  throw new AppError("bad-request", `${wrong} cannot be a region's name: use lower-case letters, digits and dashes`);
}

function checkDns(text: string): void {
  const [, ipv4, ipv6, port] = LISTEN_ADDRESS.exec(text) ?? [];
  const host = ipv4 ?? ipv6;
  const isHostValid = host === undefined || isIP(host) !== 0;
  const isPortValid = port !== undefined && Number(port) <= PORT_MAX;
  const hint = "Write --dns 8600 for all addresses of each worker, or --dns 127.0.0.1:8600.";
  if (!isPortValid || !isHostValid)
    throw new AppError("bad-request", `--dns ${text}: must be a port, or an IP address with a port`, { hint });
  if (AGENT_PORTS.includes(Number(port)))
    throw new AppError("bad-request", `--dns ${text}: the agents need that port themselves`, { hint });
}

async function checkRegister(flags: string): Promise<void> {
  const words = (await import("../join.ts")).parseRegisterFlags(flags);
  const hasRelativePath = /--services[ =](?!\/)/.test(words.join(" "));
  if (hasRelativePath) {
    throw new AppError("bad-request", "--register: --services needs an absolute path on the workers", {
      hint: "Write --register '--services /etc/patina/services'.",
    });
  }
}

/** Parses a value such as `iad=38.9,-77.5`. */
function parseLocationFlag(text: string, regions: readonly string[]): [string, { lat: number; lon: number }] {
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

/** Reads a variable named by `--env` from the environment. Errors never quote the value, which may be a secret. */
function readEnvVariable(name: string): [string, string] {
  const hint = "Export the variable, and give only its name, as in --env AWS_ACCESS_KEY_ID.";
  if (!variablesSchema.keyType.safeParse(name).success)
    throw new AppError("bad-request", "--env takes the names of variables", { hint });
  const { data: value } = variablesSchema.valueType.safeParse(process.env[name]);
  if (value !== undefined) return [name, value];
  throw new AppError("bad-request", `--env ${name}: the variable is unset or empty, or has a control character`, {
    hint,
  });
}

function noteRelistedHosts(before: FleetPlan, after: FleetPlan): void {
  const names = after.machines.filter(({ cluster }) => before.retired.includes(cluster)).map(({ name }) => name);
  if (names.length > 0) note(`These hosts of a retired region are listed again: ${names.join(", ")}.`);
}

function noteOtherStore(former: string | undefined, next: string | undefined): void {
  if (former === undefined || next === undefined || former === next) return;
  note(
    isSameStore(former, next)
      ? "This is the same store with different parameters, so nothing needs to be moved."
      : `Only the setting has changed: nothing was copied from ${former}. To move a running fleet, set --checkpoints back to that store, and run \`patina fleet move-store URL\`.`,
  );
}

/** An operator who wants another source may not expect to lose the present ones. */
function noteReplacedFlags(former: string | undefined, next: string | false | undefined): void {
  if (former === undefined || typeof next !== "string") return;
  const kept = new Set(next.split(/\s+/));
  if (former.split(/\s+/).every((word) => kept.has(word))) return;
  note(`The registrars' flags were '${former}', and are now '${next}'. To keep both, give them all in one --register.`);
}

function noteReplacedChoices(before: FleetPlan, after: FleetPlan): void {
  const dropped = before.dns_allow?.filter((caller) => after.dns_allow?.includes(caller) !== true) ?? [];
  if (dropped.length > 0)
    note(`--dns-allow no longer has ${dropped.join(", ")}. To keep those callers, give them all in one list.`);
  if (after.machines.length > 0 && composeNamesOf(before) !== composeNamesOf(after))
    note(
      "Renewing a host will rename its Compose apps that lack the label patina.app. Update their clients, and first declare the new names of local apps with `patina apps local add NAME`.",
    );
}

function noteNextSteps(fleet: FleetDir, plan: FleetPlan, flags: InitFlags): void {
  const { machines, standalone } = plan;
  const { region: regions = [], dir, checkpoints } = flags;
  if (checkpoints !== undefined) {
    note(
      `The checkpoint store has not been tested. To test it, run \`patina checkpoint doctor ${shellWord(checkpoints)}\` on a host that has access to it.`,
    );
  }
  remindToBackUpSettings();
  if (regions.length === 0) return note(`${dir} is updated. Hosts get the new settings from \`patina fleet renew\`.`);
  note(
    `${dir} holds the CAs of the global tier and of ${regions.join(", ")}. Back it up, because you cannot add hosts without it.`,
  );
  if (machines.some(({ cluster }) => cluster === GLOBAL_CLUSTER)) {
    note(
      "Run `patina fleet renew --global --ssh`, or join the routers again by hand, so that the global tier accepts the new regions.",
    );
  }
  noteSharedStore(plan, regions);
  // A new fleet needs its routers (`--global`) first, unless it is a single standalone region.
  const where = standalone === true || machines.length > 0 ? `--region ${regions[0]}` : "--global";
  note(pc.dim(`  patina fleet add NAME ${where} --address HOST --ssh`));
  note(pc.dim(`  export PATINA_IDENTITY=${resolve(fleet.operator)}     # for --addr and contexts`));
}

/** Recommends a store for each new region, while that takes no move. */
function noteSharedStore(
  { checkpoints, own_stores: own, machines, standalone }: FleetPlan,
  regions: readonly string[],
): void {
  const fresh = regions.filter((it) => own?.[it] === undefined && machines.every(({ cluster }) => cluster !== it));
  if (standalone === true || fresh.length === 0 || (checkpoints ?? own) === undefined) return;
  const state =
    checkpoints === undefined
      ? `There is no checkpoint store for ${fresh.join(", ")} yet.`
      : "Clusters that share a checkpoint store can read and roll back each other's data.";
  note(`${state} Give each new cluster its own store before you add its hosts:`);
  note(pc.dim(`  patina fleet set-store URL --region ${fresh[0]} --credentials FILE`));
}
