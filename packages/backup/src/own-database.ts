/**
 * Keeps an agent from starting with another fleet's database, for example on a host that was moved from staging to
 * production. Each database records its node and the cluster's CAs. If the agent trusts none of those CAs, it asks the
 * object store whether its fleet ever used one of them.
 */
import { join } from "node:path";
import { AppError } from "@patina/base";
import { authoritiesOf, DATABASE_FILE, type ObjectStore, checkOwnership } from "@patina/checkpoint";
import { type Credentials, fingerprintsOf } from "@patina/security";
import { type FleetRecord, readFleetRecord, writeFleetRecord } from "@patina/database";
import type { Logger } from "@patina/telemetry";
import type { RecoveryConfig } from "./config.ts";
import { withStoreTimeout } from "./restoring/prepare-data-dir.ts";

/** The timeout for asking the store. An agent that has data must be able to start while the store is down. */
const ANSWER_WITHIN_MS = 3000;

/** Throws `data-dir-foreign` if the database belongs to another fleet. */
export async function refuseForeignDatabase(
  { node_dir: nodeDir, cluster }: Pick<RecoveryConfig, "node_dir" | "cluster">,
  credentials: Credentials | undefined,
  objects: ObjectStore | undefined,
  path = join(nodeDir, DATABASE_FILE),
): Promise<void> {
  if (credentials === undefined) return; // Without TLS, there is no CA by which to tell fleets apart.
  const recorded = readFleetRecord(path);
  const ownIdentity = fleetIdentityOf(credentials);
  if (recorded === undefined || recorded.authorities.some((it) => ownIdentity.authorities.includes(it))) return;
  // A host that was down during a CA rotation also has unknown CAs in its database. If the store cannot settle the
  // question, accept the database provided that its node id matches the certificate.
  let isOwnFleet = recorded.node === ownIdentity.node;
  if (objects !== undefined) {
    const asking = isKnownTo(objects, cluster.name, recorded, ownIdentity);
    const storeVerdict = await withStoreTimeout(asking, ANSWER_WITHIN_MS, objects).catch(() => undefined);
    if (storeVerdict !== undefined) isOwnFleet = storeVerdict;
  }
  if (isOwnFleet) return;
  throw new AppError(
    "data-dir-foreign",
    `${path} belongs to another fleet: the cluster ${cluster.name} does not know its CA`,
    {
      hint: `Move ${nodeDir} away, and start the agent again: it then gets this fleet's data. \`patina region restore --source URL --region ${cluster.name} --from latest\` copies another fleet's.`,
    },
  );
}

/**
 * Whether the store's records show that the database belongs to this fleet. Undefined if the store itself is not this
 * fleet's.
 */
async function isKnownTo(
  objects: ObjectStore,
  cluster: string,
  recorded: FleetRecord,
  ownIdentity: FleetRecord,
): Promise<boolean | undefined> {
  const { known } = await authoritiesOf(objects, cluster);
  if (!ownIdentity.authorities.some((it) => known.has(it))) return undefined;
  // `checkOwnership` recognises the database by its CAs, or by finding its node's writes in the backups. The second
  // test counts only if that node is this agent.
  const nodes = recorded.node === ownIdentity.node ? [recorded.node] : [];
  return (await checkOwnership(objects, cluster, { authorities: recorded.authorities, nodes })) === "own";
}

/**
 * Records the node and its CAs in an open database, now and after each certificate renewal. If that fails, the next
 * start tries again.
 */
export function keepFleetIdentityRecorded(
  path: string,
  watch: { readonly credentials: Credentials; follow(onRenewed: (credentials: Credentials) => void): void },
  log: Logger,
): void {
  const recordIdentity = (credentials: Credentials): void => {
    try {
      writeFleetRecord(path, fleetIdentityOf(credentials));
    } catch (thrown) {
      log.warn({ err: thrown }, "cannot record the fleet's CAs in the database");
    }
  };
  recordIdentity(watch.credentials);
  watch.follow(recordIdentity);
}

function fleetIdentityOf({ self, ca }: Credentials): FleetRecord {
  return { node: self.node, authorities: fingerprintsOf(ca) };
}
