/**
 * Defines the plan, which is the content of `fleet.json` on the operator's workstation: a fleet's regions, settings and
 * hosts. Each agent's configuration is generated from the plan. Its released key `machines` lists hosts, not instances
 * of apps. A host is either a worker in a region, or a router in the cluster `global`.
 */
import { checkpointConfigSchema } from "@patina/backup";
import { formatAddress } from "@patina/endpoints";
import { z } from "zod";
import { type Choices, withoutChoices } from "./fleet-choices.ts";

export const CLUSTER_NAME = /^[a-z0-9][a-z0-9-]{0,62}$/;

/** A lower port needs privileges, and port 443 would be missing from a normalised URL. */
export const CHOSEN_PORTS = { min: 1024, max: 65_535 } as const;
const chosenPort = z.int().min(CHOSEN_PORTS.min).max(CHOSEN_PORTS.max).optional();
const chosenPorts = z.object({ gossip: chosenPort, api: chosenPort });

const machine = z.object({
  cluster: z.string(),
  /** The host's name, which is unique in its cluster. In a region, this is the worker name. */
  name: z.string(),
  /** The DNS name or IP address at which other hosts reach this host. */
  address: z.string(),
  /** The ports that differ from the defaults. */
  ports: chosenPorts.optional(),
  /** The URL of the host's API, if its local settings have changed it. */
  api: z.url().optional(),
  /** Set for a router that shares a worker's host, and therefore uses different ports and its own Unix user. */
  shares_host: z.literal(true).optional(),
  /**
   * Set for a router whose configuration includes its name. A router added by 0.4.0 stays unnamed, because it may own
   * rows under its node id.
   */
  named: z.literal(true).optional(),
  /** Whether this worker issues certificates to hosts that enrol. */
  signer: z.boolean().optional(),
  /** The lifetime of the host's certificates, if it differs from the default. */
  days: z.number().positive().optional(),
  /** The other agent at this address, if it was revoked. `forced` records `--force`, the flag for a compromised host. */
  revoked_neighbour: z.object({ name: z.string(), forced: z.boolean() }).optional(),
});

export const planSchema = z.object({
  regions: z.array(z.string()),
  /** The retired regions, whose CA certificates the routers must delete. */
  retired: z.array(z.string()).default([]),
  /** The hosts of retired regions. They are listed again if their region is added back. */
  retired_machines: z.array(machine).optional(),
  locations: z.record(z.string(), z.object({ lat: z.number(), lon: z.number() })).default({}),
  /** The URL of the store (a bucket or a directory) for the checkpoints of all clusters without their own. */
  checkpoints: z.string().optional(),
  /**
   * Repeats the store's URL if the backups are signed or encrypted, so that a lost key file is not mistaken for a store
   * without a key. Stored by 0.4.0 without this field.
   */
  sealed_store: z.string().optional(),
  /** Which checkpoints the agents delete. */
  retention: checkpointConfigSchema.shape.retention.unwrap().optional(),
  /**
   * Whether `operate` tokens must be signed. Fleets created by earlier releases lack this setting, because they have
   * unsigned tokens.
   */
  signed_operators: z.boolean().optional(),
  /** Set if the operator has declared that the fleet is a single region without routers. */
  standalone: z.boolean().optional(),
  /** Regions that ran before the fleet had routers. The routers' configuration lists workers to contact there. */
  existing_regions: z.array(z.string()).optional(),
  /** Where workers answer DNS queries: `HOST:PORT`, or a port on all addresses. */
  dns: z.string().optional(),
  /** The flags for `patina register`, the process that registers each worker's services. */
  register: z.string().optional(),
  machines: z.array(machine),
});

export type ChosenPorts = z.infer<typeof chosenPorts>;
export type ComposeNames = NonNullable<Choices["compose_names"]>;
export type FleetHost = z.infer<typeof machine>;
export type FleetPlan = z.infer<typeof planSchema> &
  Choices & {
    /** The store URLs of the clusters that have their own. */
    own_stores?: Readonly<Record<string, string>> | undefined;
  };

/**
 * Earlier releases drop an unknown field in silence. They would then send a cluster's hosts back to the shared store,
 * or an agent back to the default ports. So a plan with such a setting is saved in a form that they reject:
 * `checkpoints`, or the host's `address`, becomes an object.
 */
const savedMachine = machine.omit({ ports: true }).extend({
  address: z.union([z.string(), z.object({ host: z.string(), ports: chosenPorts })]),
});
const savedPlanSchema = planSchema.extend({
  checkpoints: z
    .union([
      z.string(),
      z.object({ shared: z.string().optional(), own: z.record(z.string().regex(CLUSTER_NAME), z.string()) }),
    ])
    .optional(),
  machines: z.array(savedMachine),
  retired_machines: z.array(savedMachine).optional(),
});

type SavedHost = z.infer<typeof savedMachine>;

export function parseSavedPlan(document: unknown): FleetPlan {
  const saved = savedPlanSchema.parse(document);
  const { checkpoints, machines, retired_machines: retired } = saved;
  const plan = { ...saved, machines: machines.map(hostFromSaved), retired_machines: retired?.map(hostFromSaved) };
  if (typeof checkpoints !== "object") return { ...plan, checkpoints };
  return { ...plan, checkpoints: checkpoints.shared, own_stores: byCluster(Object.entries(checkpoints.own)) };
}

function hostFromSaved(saved: SavedHost): FleetHost {
  const { address } = saved;
  return typeof address === "string"
    ? { ...saved, address }
    : { ...saved, address: address.host, ports: address.ports };
}

/** The result has no prototype, because a region may be called `constructor`. */
export function byCluster<T>(entries: readonly (readonly [cluster: string, value: T])[]): Record<string, T> {
  return Object.assign(Object.create(null) as Record<string, T>, Object.fromEntries(entries));
}

export function planToSave({ own_stores: own, ...plan }: FleetPlan): z.infer<typeof savedPlanSchema> {
  return {
    ...withoutChoices(plan),
    checkpoints: own === undefined ? plan.checkpoints : { shared: plan.checkpoints, own },
    machines: plan.machines.map(hostToSave),
    retired_machines: plan.retired_machines?.map(hostToSave),
  };
}

function hostToSave({ ports, ...host }: FleetHost): SavedHost {
  return ports === undefined ? host : { ...host, address: { host: host.address, ports } };
}

const PORTS = { gossip: 7946, api: 8080 };
const SHARING_ROUTER_PORTS = { gossip: 7947, api: 8081 };
export const AGENT_PORTS = [PORTS, SHARING_ROUTER_PORTS].flatMap(({ gossip, api }) => [gossip, api]);

export function portsOf({ shares_host: isSharing, ports }: Pick<FleetHost, "shares_host" | "ports">): typeof PORTS {
  const { gossip, api } = isSharing === true ? SHARING_ROUTER_PORTS : PORTS;
  return { gossip: ports?.gossip ?? gossip, api: ports?.api ?? api };
}

/** Leaves out the ports that are the host's defaults, so that earlier releases can read the plan again. */
export function withoutDefaultPorts({ ports, ...host }: FleetHost): FleetHost {
  const defaults = portsOf(host);
  const chosen = (["gossip", "api"] as const).filter((key) => (ports?.[key] ?? defaults[key]) !== defaults[key]);
  return chosen.length === 0 ? host : { ...host, ports: Object.fromEntries(chosen.map((key) => [key, ports?.[key]])) };
}

export function apiOf(host: Pick<FleetHost, "address" | "api" | "shares_host" | "ports">): string {
  return host.api ?? `https://${formatAddress(host.address, portsOf(host).api)}`;
}
