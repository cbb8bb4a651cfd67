/** Keeps another fleet's database out of this one. Like a store, a database knows its fleet by the cluster's authorities. */
import { join } from "node:path";
import { AppError } from "@patina/base";
import { authoritiesOf, DATABASE_FILE, type ObjectStore, standingOf } from "@patina/checkpoint";
import { type Credentials, fingerprintsOf } from "@patina/security";
import { type FleetMark, fleetMarkIn, markFleet } from "@patina/database";
import type { Logger } from "@patina/telemetry";
import type { RecoveryConfig } from "./config.js";
import { answerWithin } from "./restoring/store-wait.js";

/** An agent with data starts without its store. */
const ANSWER_WITHIN_MS = 3000;

/** Throws `data-dir-foreign`. */
export async function refuseForeignDatabase(
  { node_dir: nodeDir, cluster }: Pick<RecoveryConfig, "node_dir" | "cluster">,
  credentials: Credentials | undefined,
  objects: ObjectStore | undefined,
  path = join(nodeDir, DATABASE_FILE),
): Promise<void> {
  if (credentials === undefined) return;
  const [mark, own] = [fleetMarkIn(path), markOf(credentials)];
  if (mark === undefined || mark.authorities.some((it) => own.authorities.includes(it))) return;
  // A host that was off during a rotation looks the same. If the store cannot tell, such a host is known by its unchanged node.
  const isKnown =
    objects &&
    (await answerWithin(isKnownTo(objects, cluster.name, mark, own), ANSWER_WITHIN_MS, objects).catch(() => undefined));
  if (isKnown ?? mark.node === own.node) return;
  throw new AppError(
    "data-dir-foreign",
    `${path} belongs to another fleet: its authority is unknown to this ${cluster.name}`,
    {
      hint: `Move ${nodeDir} away, and start the agent again: it then gets this fleet's data. \`patina region restore --source URL --region ${cluster.name} --from latest\` copies another fleet's.`,
    },
  );
}

/** Undefined unless the store is this fleet's. */
async function isKnownTo(
  objects: ObjectStore,
  cluster: string,
  mark: FleetMark,
  own: FleetMark,
): Promise<boolean | undefined> {
  const { known } = await authoritiesOf(objects, cluster);
  if (!own.authorities.some((it) => known.has(it))) return undefined;
  const nodes = mark.node === own.node ? [mark.node] : [];
  return (await standingOf(objects, cluster, { authorities: mark.authorities, nodes })) === "own";
}

/** Marks an open database now, and with each new certificate. After a failure the next start does it. */
export function keepFleetMark(
  path: string,
  watch: { readonly credentials: Credentials; follow(onRenewed: (credentials: Credentials) => void): void },
  log: Logger,
): void {
  const mark = (credentials: Credentials): void => {
    try {
      markFleet(path, markOf(credentials));
    } catch (thrown) {
      log.warn({ err: thrown }, "cannot record the fleet's authorities in the database");
    }
  };
  mark(watch.credentials);
  watch.follow(mark);
}

function markOf({ self, ca }: Credentials): FleetMark {
  return { node: self.node, authorities: fingerprintsOf(ca) };
}
