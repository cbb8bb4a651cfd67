/**
 * Every kind of finding, with its severity, its remedy and its runbook. `patina status`, the web page and the metrics take them from here.
 *
 *   problem   traffic or data is affected: `status` fails, and the page is red
 *   warning   apps are hurt, or it will matter at the next restart or accident
 *   note      an operator's own doing, which is easy to forget, or a limit of what is known
 */
export const SEVERITIES = ["problem", "warning", "note"] as const;
export type Severity = (typeof SEVERITIES)[number];

/** The title follows the name of its subject. In a remedy, `CLUSTER` stands for `--region NAME` or `--global`. A runbook lies in `ops/`. */
type Kind = readonly [severity: Severity, title: string, remedy: string, runbook: string];

const DOCTOR = "Test the store with `patina checkpoint doctor`";
const MEMBERS = "See whom the agents reach with `patina members CLUSTER`";
const WORKERS = "See the workers with `patina workers list CLUSTER`";
const CONFIG = "Correct the file, and test it with `patina config check`";
/** A silent host may only be cut off, and a removal deletes its machines. So the advice ends with the dry run. */
export const IF_GONE = "Check its agent, and the network to it. If the host is gone for good, begin with";
const CLOCK = "Repair the host's time service";
const HURT = "List them with `patina apps list --health hurt`";

/** Agents have reported these since 0.3.0 or earlier. Alerts select them in `patina_findings`, so no name joins or leaves this table. */
// prettier-ignore
const ALERTED = {
  "shared-address":       ["problem", "shares its address", "Set gossip.advertise to each host's own address", "guide/operate/host.md"],
  "unwritable-disk":      ["problem", "cannot write to its disk", "Free space, or make the disk writable", "guide/operate/monitoring.md#a-disk-that-takes-no-writes"],
  "silent-seeds":         ["warning", "has silent seeds", "Check gossip.seeds and their port", "guide/operate/sizing.md#ports"],
  "divided-region":       ["problem", "runs apart from other agents", MEMBERS, "guide/operate/troubleshooting.md#data-is-wrong-or-lost"],
  "separate-store":       ["problem", "has a store of its own", DOCTOR, "guide/operate/checkpoints.md#using-s3"],
  "foreign-store":        ["problem", "has another fleet's store", DOCTOR, "guide/operate/checkpoints.md#a-store-belongs-to-one-fleet"],
  "unreadable-store":     ["problem", "cannot read the store", DOCTOR, "guide/operate/store.md#when-the-store-fails"],
  "failing-checkpoints":  ["problem", "cannot take checkpoints", DOCTOR, "guide/operate/store.md#when-the-store-fails"],
  "unrestorable-backup":  ["problem", "may be unable to restore the backup", "Run `patina checkpoint verify CLUSTER`", "runbooks/damaged-checkpoint.md"],
  "former-store":         ["warning", "names the former store", CONFIG, "guide/operate/store.md#moving-to-another-store-or-key"],
  "ignored-proxy":        ["warning", "ignores the host's proxy", CONFIG, "guide/operate/host.md#a-proxy"],
  "unusable-api":         ["warning", "has an address that routers cannot use", CONFIG, "guide/operate/host.md"],
  "unpublishable-apps":   ["problem", "cannot publish some apps", "Rename those apps", "guide/use/schema.md#deciding-which-apps-are-published"],
  "schema-without-apps":  ["problem", "has a schema without apps", "Mark a table with @app, and run `patina schema apply`", "guide/use/schema.md#bringing-your-own-schema"],
  "unfinished-moves":     ["problem", "has unfinished moves", "Run the same `patina move` again", "guide/use/moves.md#open-moves"],
  "partial-catalog":      ["problem", "lacks a region in its catalog", "Check that region", "guide/integrate/prometheus.md"],
  "oversized-apps":       ["problem", "has apps beyond the limits", "Delete old rows of those apps", "guide/use/placement.md#large-apps"],
  "stalled-replication":  ["problem", "gets no changes from some members", "Check the MTU and the firewall between them", "guide/use/placement.md#when-changes-do-not-arrive"],
  "blocked-datagrams":    ["problem", "gets no datagrams from some members", "Open the gossip port for UDP", "guide/operate/sizing.md#ports"],
  "overdue-changes":      ["problem", "lacks changes that its peers have", "Check the clocks, the network and the disk", "guide/use/placement.md#when-changes-do-not-arrive"],
  "quarantined-changes":  ["problem", "cannot apply some changes", "Run `patina quarantine list`", "guide/use/data.md#checking-and-repairing-copies"],
  "quarantined-rows":     ["problem", "ignores rows of the index", "Run `patina quarantine list`", "guide/operate/global-index.md#invalid-rows-and-switches"],
  "salvaged-rows":        ["problem", "has put rows aside", "Run `patina salvage list CLUSTER`", "guide/operate/undo.md#salvaged-rows"],
  "rolled-back-rows":     ["note",    "has rows from before a rollback", "Run `patina salvage list CLUSTER`", "guide/operate/undo.md#salvaged-rows"],
  "unusable-authorities": ["problem", "cannot read a region's authority", "Correct that file in borders.authorities", "guide/operate/security.md#between-the-tiers"],
  "unusable-switches":    ["problem", "cannot read its switches", "Correct that file", "guide/operate/global-index.md#invalid-rows-and-switches"],
  "open-api":             ["warning", "has an open API", "Set api.access", "guide/operate/security.md#who-may-call-the-api"],
  "open-listener":        ["warning", "has an open listener", "Set api.access", "guide/operate/security.md#other-listeners"],
  "unpublished-tables":   ["warning", "leaves machines unpublished", "Add their table to the view app_placement", "guide/use/schema.md#deciding-which-apps-are-published"],
  "schema-file":          ["warning", "has a schema file that differs", "Compare it with `patina schema show CLUSTER`", "guide/use/schema.md#schema-files"],
  "expiring-certificate": ["problem", "has a certificate that ends soon", "Run `patina fleet renew`", "guide/operate/keys.md#renewing-certificates"],
  "expiring-authority":   ["warning", "has an authority that ends soon", "Run `patina fleet rotate`", "guide/operate/keys.md#what-ends-when"],
  "expiring-tokens":      ["warning", "has tokens that end soon", "Run `patina token extend`", "guide/operate/keys.md#extending-a-token"],
  "expiring-clients":     ["warning", "has clients whose certificates end soon", "Make new ones with `patina tls client`", "guide/operate/keys.md#what-ends-when"],
  "failing-renewal":      ["warning", "cannot renew its certificate", "Start a signer", "guide/operate/enrol.md#renewal"],
  "unreachable-routers":  ["problem", "cannot reach a router", "Check the routers, and the way to global.apis", "runbooks/lost-global-tier.md"],
  "lost-region":          ["problem", "counts a region as lost", "Check its agents, and the way to them. If their disks are lost, `patina checkpoint info` shows what can be restored", "runbooks/lost-region.md"],
  "silent-registrar":     ["problem", "has a silent registrar", "Start `patina register`, and read its log", "guide/use/register.md#when-its-machines-pass"],
  "registrar-problems":   ["warning", "has a registrar with problems", "Read the registrar's log", "guide/use/register.md"],
  "failing-apps":         ["warning", "sees apps whose checks all fail", "Run `patina apps explain APP`", "guide/operate/troubleshooting.md#an-app-has-no-endpoints"],
  "removed-worker":       ["problem", "runs after its removal", "Stop the host, or run `patina workers resume`", "guide/operate/workers.md#removing-a-worker"],
  "renamed-worker":       ["problem", "has machines under a former name", "Register them again", "guide/operate/workers.md#reusing-a-workers-name"],
  "duplicate-worker":     ["problem", "shares its name with another host", "Stop one host, or rename its worker", "guide/operate/workers.md#reusing-a-workers-name"],
  "waiting-machines":     ["problem", "has machines of a former host", WORKERS, "guide/operate/workers.md#reusing-a-workers-name"],
  "inherited-drain":      ["problem", "has a former host's drain", "Run `patina workers resume`", "guide/operate/workers.md#reusing-a-workers-name"],
  "dropped-rows":         ["problem", "cannot write its dropped rows again", "Read the agent's log", "guide/operate/workers.md#autoscaling"],
  "unfinished-shutdown":  ["problem", "runs after its shutdown", "Run `patina workers resume`", "guide/operate/workers.md#rebooting-a-worker"],
  "hidden-machines":      ["problem", "hides machines of silent workers", WORKERS, "guide/operate/workers.md#removing-a-worker"],
  "abandoned-rows":       ["warning", "has rows of workers that are gone", WORKERS, "guide/operate/workers.md#removing-a-worker"],
  "wrong-clock":          ["problem", "has a wrong clock", CLOCK, "guide/reference/guarantees.md"],
  "future-stamps":        ["problem", "has writes from the future", CLOCK, "guide/operate/checkpoints.md#stamps-from-the-future"],
  "shut-out":             ["problem", "is shut out of its cluster", "Stop the host, or give it a new certificate", "guide/operate/revoke.md"],
  "unconfirmed-clock":    ["warning", "has a clock that has jumped", CLOCK, "guide/reference/guarantees.md"],
  "overloaded-host":      ["warning", "is overloaded", "Give the agent more processor time", "guide/operate/sizing.md#hosts"],
  drained:                ["note",    "reports a drain", "End it with `patina workers resume` or `patina region resume`", "guide/operate/workers.md#rebooting-a-worker"],
} as const satisfies Record<string, Kind>;

/** Of the metrics, only `patina_conditions` has these. */
// prettier-ignore
const OTHERS = {
  "down-apps":           ["warning", "is down", "List them with `patina apps list --health down`", "guide/operate/troubleshooting.md#an-app-has-no-endpoints"],
  "degraded-apps":       ["warning", "is served only by other regions", HURT, "guide/operate/troubleshooting.md#an-app-has-no-endpoints"],
  "hurt-apps":           ["warning", "has no passing machine", "Run `patina apps explain APP`", "guide/operate/troubleshooting.md#an-app-has-no-endpoints"],
  "uncounted-apps":      ["note",    "has not counted all its apps", "Ask again in a minute", "guide/operate/monitoring.md#the-health-of-apps"],
  "damaged-history":     ["warning", "has lost its history", "Ask another agent about earlier changes, and check this host's disk", "guide/use/history.md#crashes-and-damage"],
  "expired-lease":       ["problem", "has a scheduler whose lease has expired", "Start your scheduler, or delete its rows", "guide/use/leases.md#when-a-lease-has-expired"],
  "waiting-agents":      ["problem", "has agents that wait for the store", DOCTOR, "runbooks/damaged-checkpoint.md"],
  "conflicting-schema":  ["problem", "has schema files that conflict with its data", "Print the schema in use with `patina schema show CLUSTER --sql`", "guide/use/schema.md#schema-files"],
  "lost-routers":        ["problem", "does not answer", "Start the routers", "runbooks/lost-global-tier.md"],
  "pending-restore":     ["problem", "has a pending restore", "Wait a minute, and run `patina status` again", "guide/operate/events.md#destructive-commands"],
  "unstarted-restore":   ["warning", "has a restore that no agent has begun", "Start its agents", "runbooks/lost-region.md"],
  "silent-agent":        ["problem", "does not answer", `${IF_GONE} \`patina workers remove NAME CLUSTER --dry-run\``, "runbooks/lost-node.md"],
  "unready-agent":       ["problem", "is not ready", MEMBERS, "guide/operate/troubleshooting.md#an-agent-does-not-start-or-is-not-ready"],
  "expired-certificate": ["problem", "has an expired certificate", "Run `patina fleet renew`", "guide/operate/keys.md#expired-certificates"],
  "unknown-authority":   ["problem", "has a certificate of an unknown authority", "Check PATINA_IDENTITY or PATINA_CA", "guide/operate/security.md#who-may-call-the-api"],
  "refusing-agent":      ["problem", "refuses your credential", "Compare its clock and its authorities with yours", "guide/operate/security.md#who-may-call-the-api"],
  "revoked-agent":       ["problem", "runs after its revocation", "Stop its agent", "guide/operate/revoke.md"],
  "unheard-member":      ["problem", "is awaited, and has not been heard", WORKERS, "guide/operate/workers.md#removing-a-worker"],
  "unconfirmed-worker":  ["problem", "cannot confirm a worker", "Check the avoided worker's network and load", "guide/operate/workers.md#unconfirmed-workers"],
  "isolated-worker":     ["problem", "is cut off from its region", "Open the gossip port for UDP and TCP, and check the host's network", "guide/operate/workers.md#a-worker-that-is-cut-off-from-its-region"],
  "divided-cluster":     ["problem", "is divided", MEMBERS, "guide/operate/sizing.md#ports"],
  "differing-copies":    ["problem", "has other rows than a peer", "Find the odd copy with `patina verify CLUSTER`", "guide/use/data.md#checking-and-repairing-copies"],
  "silent-region":       ["problem", "sends no heartbeats", "Check that its agents run, and that they reach global.apis", "runbooks/lost-region.md"],
  "unstarted-region":    ["warning", "has not reported yet", "Start its first agent", "guide/operate/regions.md#adding-a-region"],
  "routers-in-one-region": ["warning", "runs in one region only", "Add a router in another region", "guide/operate/monitoring.md#routers-in-one-region"],
  "overwriting-store":   ["problem", "has a store that ignores conditional writes", "Add create_only=0 to the store's URL", "guide/operate/store.md#if-the-store-ignores-conditional-writes"],
  "refused-checkpoint":  ["warning", "has failed to take a checkpoint", DOCTOR, "guide/operate/store.md#when-the-store-fails"],
  "waiting-changes":     ["warning", "has changes without a backup", `${DOCTOR}, and check checkpoint.schedule`, "guide/operate/store.md#when-the-store-fails"],
  "old-checkpoint":      ["warning", "has no recent checkpoint", DOCTOR, "guide/operate/checkpoints.md#when-checkpoints-are-taken-and-deleted"],
  "unread-store":        ["warning", "has a store that this host cannot read", "Read its agents' logs", "guide/operate/checkpoints.md#starting-without-the-store"],
  "unchecked-cluster":   ["warning", "refuses your credential", "Use a credential that may read it", "guide/operate/security.md#who-may-call-the-api"],
  "unreached-agents":    ["warning", "has agents out of reach", "For a direct view, run `patina status` with a credential inside the fleet's network", "guide/operate/install.md"],
  "partial-view":        ["note", "was not asked", "Ask a router with --addr, or declare a single region standalone", "guide/operate/monitoring.md#without-routers"],
  "old-release":         ["warning", "runs an unsupported release", "Upgrade Patina on that host, and restart its agent", "guide/operate/upgrading.md#from-an-older-release"],
  unnamed:               ["warning", "reports a fault", "Follow the agent's own words", "guide/operate/monitoring.md#findings"],
} as const satisfies Record<string, Kind>;

export type FindingName = keyof typeof ALERTED | keyof typeof OTHERS;

/** Of two findings with one severity, the one that stands first here is shown first. */
export const KINDS: Readonly<Record<FindingName, Kind>> = { ...OTHERS, ...ALERTED };

/** The labels of `patina_findings`. */
export const ALERTED_SEVERITIES: Readonly<Record<string, Severity>> = Object.fromEntries(
  Object.entries(ALERTED).map(([name, [severity]]) => [name, severity]),
);

export function severityOf(name: FindingName): Severity {
  return KINDS[name][0];
}

/** A name that this release does not know comes from an agent of another one. */
export function kindOf(name: string): Kind {
  return Object.hasOwn(KINDS, name) ? KINDS[name as FindingName] : KINDS.unnamed;
}
