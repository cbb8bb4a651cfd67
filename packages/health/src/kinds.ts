/**
 * The catalogue of all kinds of finding (health warning), each with its severity, title, remedy, runbook and impact on
 * traffic. `patina status`, the dashboard and the metrics all take these from here. There are three severities:
 *
 *   problem   A fault in Patina, its hosts or its store puts lookups or data at risk. `status` fails, and the
 *             dashboard is red.
 *   warning   Apps are unhealthy, or the fault will matter at the next restart or failure.
 *   note      An operator did this on purpose but could forget it, an app is partly failing, or information is missing.
 */
export const SEVERITIES = ["problem", "warning", "note"] as const;
export type Severity = (typeof SEVERITIES)[number];

/**
 * The title is printed after the name of its subject, and continues that sentence. In a remedy, `CLUSTER` is replaced
 * by `--region NAME` or `--global`, and `NAME` by the agent's name. The runbook is a path under `ops/`. The impact says
 * whether traffic is affected, and must be true in every fleet; `traffic.ts` adds what has to be measured. No text ends
 * with a full stop.
 */
type Kind = readonly [severity: Severity, title: string, remedy: string, runbook: string, impact: string];

// Remedies that several kinds share.
const DOCTOR = "Test the store with `patina checkpoint doctor CLUSTER`";
export const MEMBERS = "See which agents are reachable with `patina members CLUSTER`";
const WORKERS = "List the workers with `patina workers list CLUSTER`";
/**
 * An unreachable host may only be behind a network partition, and a removal deletes its machines. The advice therefore
 * suggests only a dry run.
 */
export const IF_GONE = "Check its agent and its network. If the host is permanently gone, preview its removal with";
const CLOCK = "Fix the host's time synchronization";
const UNHEALTHY = "List them with `patina apps list --health unhealthy`";
const QUARANTINE = "See the reasons with `patina quarantine list CLUSTER`";
const SALVAGE = "Review them with `patina salvage list CLUSTER`";
const RENEW = "Renew the certificates with `patina fleet renew CLUSTER`";
const RESUME = "End the drain with `patina workers resume NAME CLUSTER`";

// Impacts that several kinds share.
const NONE = "Traffic is not affected";
const UNKNOWN = "This report may be missing problems that affect traffic";
const UNMEASURED = "The effect on traffic is unknown";
const BACKUP = "Traffic is not affected, but recent changes may not be backed up";
const STALE = "Some endpoint lists may be outdated";
const PARTITION = "Each side keeps answering lookups, but its lists may lack the other side's changes";
const SAVED = "Machines in those rows are missing or outdated in endpoint lists, unless you replay the rows";
const EXPIRY = "Traffic is not affected until the certificate expires";
const CLIENTS = "Clients are rejected once their credential has expired";
const REGIONAL = "This region has no healthy endpoints for these apps";
const WORKER = "This worker's machines receive no traffic";
const MACHINES = "Those machines receive no traffic";
const MISSED_RESTORE =
  "Lookups at this agent may return the data from before the restore, and its machines may receive no traffic";
const NO_ROUTERS =
  "Workers keep resolving their own region's apps and the apps that they have cached, but see no changes from other regions";

/**
 * The findings that the shipped alerts select in `patina_findings`. Users have copies of those alerts, so never add or
 * remove a name here.
 */
// prettier-ignore
const ALERTED = {
  "shared-address":       ["problem", "shares its gossip address with another agent", "Set gossip.advertise to each host's own address", "guide/operate/install.md#addresses", STALE],
  "unwritable-disk":      ["problem", "cannot write to its disk", "Free up space, or make the disk writable", "guide/operate/troubleshooting.md#a-full-or-unwritable-disk",
                           "This agent still answers lookups, but it rejects writes and its data may be outdated"],
  "silent-seeds":         ["warning", "has seeds that do not respond", "Check gossip.seeds, and that the gossip port is open", "guide/operate/sizing.md#ports",
                           "Traffic is not affected as long as the agent reaches the rest of its cluster"],
  "divided-region":       ["problem", "is partitioned from other agents", MEMBERS, "guide/operate/troubleshooting.md#data-is-wrong-or-lost", PARTITION],
  "separate-store":       ["problem", "uses a different checkpoint store than its peers", DOCTOR, "guide/operate/backups.md#using-s3", BACKUP],
  "foreign-store":        ["problem", "uses another fleet's checkpoint store", DOCTOR, "guide/operate/backups.md#a-store-belongs-to-one-fleet", BACKUP],
  "unreadable-store":     ["problem", "cannot read the checkpoint store", DOCTOR, "guide/operate/backups.md#when-the-store-fails", BACKUP],
  "failing-checkpoints":  ["problem", "cannot write checkpoints", DOCTOR, "guide/operate/backups.md#when-the-store-fails", BACKUP],
  "unrestorable-backup":  ["problem", "may be unable to restore the backup", "Test a restore with `patina checkpoint verify CLUSTER`", "runbooks/damaged-checkpoint.md",
                           "Traffic is not affected, but a restore could fail or lose data"],
  "former-store":         ["warning", "is still configured with the previous checkpoint store", "Give the host the new store's credentials, join it again, and restart the agent", "guide/operate/backups.md#moving-to-another-store-or-key", NONE],
  "ignored-proxy":        ["warning", "ignores the host's HTTP proxy", "Set HTTPS_PROXY in the agent's environment file, and restart the agent", "guide/operate/install.md#the-environment-file", NONE],
  "unusable-api":         ["warning", "has an address that routers cannot use", "Correct api.advertise, and restart the agent", "guide/operate/install.md#addresses",
                           "Traffic is not affected as long as routers can reach another agent in the region"],
  "unpublishable-apps":   ["problem", "cannot publish some apps", "Rename those apps", "guide/use/tables.md#deciding-which-apps-are-published",
                           "Lookups may not find those apps"],
  "schema-without-apps":  ["problem", "has a schema that defines no apps", "Mark a table with @app, and apply the schema again", "guide/use/tables.md#bringing-your-own-schema",
                           "Lookups may not find any app in this region"],
  "unfinished-moves":     ["problem", "has unfinished moves", "Finish them with `patina move --settle`", "guide/use/client.md#open-moves",
                           "The machines that were being moved may receive no traffic"],
  "partial-catalog":      ["problem", "is missing a region in its catalog", "Check that the missing region's agents are running", "guide/operate/monitoring.md#scraping-your-apps",
                           "Prometheus and Consul clients may not see that region's machines"],
  "oversized-apps":       ["problem", "has apps that exceed the size limits", "Delete old rows of those apps", "guide/use/lookups.md#large-apps",
                           "The endpoint lists of those apps are incomplete"],
  "stalled-replication":  ["problem", "is not receiving changes from some members", "Check the MTU and the firewall between them", "guide/use/lookups.md#when-changes-do-not-arrive", STALE],
  "blocked-datagrams":    ["problem", "is not receiving UDP packets from some members", "Open the gossip port for UDP", "guide/operate/sizing.md#ports",
                           "Running workers may be considered down, and lose their traffic"],
  "overdue-changes":      ["problem", "is missing changes that its peers have", "Check the clocks, the network and the disk", "guide/use/lookups.md#when-changes-do-not-arrive", STALE],
  "quarantined-changes":  ["problem", "cannot apply some changes", QUARANTINE, "guide/use/tables.md#checking-and-repairing-replicas", STALE],
  "quarantined-rows":     ["problem", "is ignoring invalid index rows", QUARANTINE, "guide/operate/troubleshooting.md#invalid-rows-and-switches",
                           "Lookups of the affected apps may miss a region"],
  "salvaged-rows":        ["problem", "has saved rows that a restore removed", SALVAGE, "guide/operate/undo.md#salvaged-rows", SAVED],
  "rolled-back-rows":     ["note",    "has saved rows from before a rollback", SALVAGE, "guide/operate/undo.md#salvaged-rows", SAVED],
  "reverted-leases":      ["warning", "has leased rows that a restore reverted", "Restart the leases' holders, or replay their rows", "guide/use/client.md#rollbacks",
                           "Dead machines may receive traffic, and running machines may be missing from endpoint lists"],
  "unusable-authorities": ["problem", "cannot read a region's CA certificate", "Correct that file in borders.authorities", "guide/operate/security.md#between-the-tiers",
                           "This router may reject that region's updates, and miss its new apps"],
  "unusable-switches":    ["problem", "cannot read its switches file", "Correct the switches file", "guide/operate/troubleshooting.md#invalid-rows-and-switches",
                           "Traffic is not affected, but changes to that file do not take effect"],
  "awaited-local-apps":   ["warning", "is waiting for the first region's local apps", "Start that region, or retire it if it is gone", "guide/operate/regions.md#adding-routers",
                           "Until that region contacts the routers, apps may not fail over between other regions"],
  "open-api":             ["warning", "has an API without access control", "Set api.access to enforce", "guide/operate/security.md#who-may-call-the-api",
                           "Traffic is not affected, but anyone who can reach the API can change data"],
  "open-listener":        ["warning", "has a listener without access control", "Set api.access to enforce", "guide/operate/security.md#other-listeners",
                           "Traffic is not affected, but anyone who can reach the listener can use it"],
  "unpublished-tables":   ["warning", "has machines that are not published", "Add their table to the view app_placement", "guide/use/tables.md#deciding-which-apps-are-published",
                           "Lookups may not find those machines"],
  "schema-file":          ["warning", "has a schema file that differs from the schema in use", "Compare it with `patina schema show CLUSTER`", "guide/use/tables.md#schema-files", NONE],
  "expiring-certificate": ["problem", "has a certificate that expires soon", RENEW, "guide/operate/keys.md#renewing-certificates", EXPIRY],
  "expiring-authority":   ["warning", "has a CA that expires soon", "Preview its replacement with `patina fleet rotate CLUSTER --dry-run`", "guide/operate/keys.md#when-credentials-expire", EXPIRY],
  "expiring-tokens":      ["warning", "has tokens that expire soon", "Find them with `patina token list CLUSTER`, and extend them", "guide/operate/keys.md#extending-a-token", CLIENTS],
  "expiring-clients":     ["warning", "has client certificates that expire soon", "Issue new certificates, as `patina tls client --help` shows", "guide/operate/keys.md#when-credentials-expire", CLIENTS],
  "failing-renewal":      ["warning", "cannot renew its certificate", "Check that a signer is running and reachable", "guide/operate/hosts.md#renewal", EXPIRY],
  "unreachable-routers":  ["problem", "cannot reach a router", "Check the routers, and the network path to the addresses in global.apis", "runbooks/lost-global-tier.md", NO_ROUTERS],
  "lost-region":          ["problem", "cannot reach a region", "Check the region's agents and its network. If their disks are lost, `patina checkpoint info` shows what can be restored", "runbooks/lost-region.md",
                           "Apps that run only in that region may be unreachable"],
  "silent-registrar":     ["problem", "has a registrar that is not responding", "See the registrar's log with `journalctl -u 'patina-register@*'` on that host", "guide/use/register.md#when-registered-machines-are-healthy",
                           "The registrar's machines may lose their traffic"],
  "registrar-problems":   ["warning", "has a registrar that reports errors", "Correct the source or the service definitions that the registrar names", "guide/use/register.md",
                           "The affected services may be missing or outdated"],
  "misnamed-local-apps":  ["problem", "has a Compose service that its local pattern misses", "Declare the app local under its full name, which begins with its project", "guide/use/register.md#compose",
                           "The app's clients can be sent to another region's machines"],
  "failing-apps":         ["warning", "has apps without a healthy machine", UNHEALTHY, "guide/operate/troubleshooting.md#an-app-has-no-endpoints", REGIONAL],
  "removed-worker":       ["problem", "is still running after being removed", "Stop the host, or bring it back with `patina workers resume NAME CLUSTER`", "guide/operate/hosts.md#removing-a-host", WORKER],
  "renamed-worker":       ["problem", "has machines under its previous name", "Register those machines again", "guide/operate/hosts.md#reusing-a-workers-name", MACHINES],
  "duplicate-worker":     ["problem", "shares its name with another host", "Stop one host, or rename its worker", "guide/operate/hosts.md#reusing-a-workers-name",
                           "The machines on one of the hosts may receive no traffic"],
  "waiting-machines":     ["problem", "has machines from a previous host", WORKERS, "guide/operate/hosts.md#reusing-a-workers-name", MACHINES],
  "inherited-drain":      ["problem", "has inherited a previous host's drain", RESUME, "guide/operate/hosts.md#reusing-a-workers-name", WORKER],
  "dropped-rows":         ["problem", "cannot restore its automatically removed rows", "Fix the reported error. The agent retries by itself", "guide/operate/hosts.md#autoscaling", MACHINES],
  "unfinished-shutdown":  ["problem", "is still running after draining for a shutdown", RESUME, "guide/operate/hosts.md#rebooting-a-host", WORKER],
  "hidden-machines":      ["problem", "is hiding the machines of unreachable workers", WORKERS, "guide/operate/hosts.md#removing-a-host", MACHINES],
  "abandoned-rows":       ["warning", "has rows of workers that no longer exist", WORKERS, "guide/operate/hosts.md#removing-a-host", MACHINES],
  "wrong-clock":          ["problem", "has a wrong clock", CLOCK, "guide/reference/guarantees.md#members",
                           "Traffic is usually not affected, but this host's writes may be delayed or rejected"],
  "future-stamps":        ["problem", "has writes with future timestamps", CLOCK, "guide/operate/backups.md#timestamps-in-the-future",
                           "Other agents hold back those writes, so their endpoint lists may be outdated"],
  "shut-out":             ["problem", "is locked out of its cluster", "Stop the host, or give it a new certificate", "guide/operate/keys.md#revoking-a-credential",
                           "This agent's data is outdated, and its machines may receive no traffic"],
  "unconfirmed-clock":    ["warning", "has a clock that has jumped", CLOCK, "guide/reference/guarantees.md#members", NONE],
  "overloaded-host":      ["warning", "is overloaded", "Give the agent more CPU time", "guide/operate/sizing.md#hosts",
                           "Traffic takes longer to move away from a failed worker"],
  drained:                ["note",    "is drained", "See what is drained with `patina workers list CLUSTER`", "guide/operate/hosts.md#rebooting-a-host",
                           "Drained machines receive no traffic"],
} as const satisfies Record<string, Kind>;

/**
 * All other findings; add new ones here. They appear in the metric `patina_conditions`, but not in `patina_findings`.
 */
// prettier-ignore
const OTHERS = {
  "down-apps":           ["warning", "is down", "List them with `patina apps list --health down`", "guide/operate/troubleshooting.md#an-app-has-no-endpoints",
                          "Requests to these apps are likely to fail"],
  "degraded-apps":       ["warning", "is served only by other regions", UNHEALTHY, "guide/operate/troubleshooting.md#an-app-has-no-endpoints",
                          "Their traffic goes to other regions, which may be slower"],
  "hurt-apps":           ["warning", "has no healthy machine", UNHEALTHY, "guide/operate/troubleshooting.md#an-app-has-no-endpoints", REGIONAL],
  "mostly-failing-apps": ["note",    "is failing on half or more of its machines", "List them with `patina apps list`", "guide/operate/monitoring.md#the-health-of-apps",
                          "The remaining machines receive more traffic, and may be overloaded"],
  "emptied-apps":        ["note",    "lost its last endpoint", "See what changed with `patina timeline`", "guide/operate/troubleshooting.md#an-app-has-no-endpoints",
                          "Requests to an app without endpoints fail. If you scaled it to zero on purpose, no action is needed"],
  "uncounted-apps":      ["note",    "has not finished checking its apps", "Run `patina status` again in a minute", "guide/operate/monitoring.md#the-health-of-apps", UNKNOWN],
  "damaged-history":     ["warning", "has lost its history", "Ask another agent about earlier changes, and check this host's disk", "guide/operate/undo.md#what-the-history-can-miss", NONE],
  "expired-lease":       ["problem", "has a scheduler whose lease has expired", "Start your scheduler, or delete its rows", "guide/use/client.md#when-a-lease-has-expired",
                          "The scheduler's machines receive traffic only if their app has no healthy machine"],
  "waiting-agents":      ["problem", "has agents that are waiting for the checkpoint store", DOCTOR, "runbooks/damaged-checkpoint.md",
                          "Those agents answer no lookups until they have restored their data"],
  "conflicting-schema":  ["problem", "has schema files that conflict with its data", "Print the schema in use with `patina schema show CLUSTER --sql`", "guide/use/tables.md#schema-files",
                          "Traffic is not affected, because the agent keeps the schema in use"],
  "lost-routers":        ["problem", "does not answer", "Start the routers, or check the network path to them", "runbooks/lost-global-tier.md", NO_ROUTERS],
  "pending-restore":     ["problem", "has a pending restore", "Wait a minute, and run `patina status` again", "guide/operate/troubleshooting.md#destructive-commands",
                          "The agents will switch to the restored data, and endpoint lists will revert to the checkpoint"],
  "unsaved-rows":        ["problem", "cannot save the rows that a restore reverted", "Fix the reported error. The agent retries by itself", "guide/operate/undo.md#salvaged-rows",
                          "Traffic is not affected, but this agent's reverted rows cannot be replayed"],
  "blocked-restore":     ["problem", "cannot carry out a restore", "Fix the reported error. The agent retries by itself", "guide/operate/backups.md#if-an-agent-cannot-switch", MISSED_RESTORE],
  "left-behind":         ["problem", "has missed a restore", "Give the host access to the cluster's checkpoint store", "guide/operate/backups.md#if-an-agent-cannot-switch", MISSED_RESTORE],
  "unstarted-restore":   ["warning", "has a restore that no agent has started", "Start its agents", "runbooks/lost-region.md",
                          "The cluster answers no lookups until its agents start"],
  "silent-agent":        ["problem", "does not answer", `${IF_GONE} \`patina workers remove NAME CLUSTER --dry-run\``, "runbooks/lost-node.md",
                          UNMEASURED],
  "unready-agent":       ["problem", "is not ready", MEMBERS, "guide/operate/troubleshooting.md#an-agent-does-not-start-or-is-not-ready",
                          "Lookups at this agent may fail or be outdated"],
  "expired-certificate": ["problem", "has an expired certificate", RENEW, "guide/operate/keys.md#renewing-certificates",
                          "Clients and peers cannot connect to this agent, so its machines may lose their traffic"],
  "unknown-authority":   ["problem", "has a certificate from an unknown CA", "Check PATINA_IDENTITY or PATINA_CA", "guide/operate/security.md#who-may-call-the-api", UNKNOWN],
  "refusing-agent":      ["problem", "rejects your credential", "Compare its clock and its trusted CAs with yours", "guide/operate/security.md#who-may-call-the-api",
                          "The agent may be rejecting other clients too"],
  "revoked-agent":       ["problem", "is still running after being revoked", "Stop its agent", "guide/operate/keys.md#revoking-a-credential",
                          "Clients that still use this agent get outdated endpoint lists"],
  "unheard-member":      ["problem", "is a member that no agent has heard from", MEMBERS, "guide/operate/hosts.md#removing-a-host",
                          UNMEASURED],
  "unconfirmed-worker":  ["problem", "cannot confirm that a worker's data is current", "Check that worker's network and load", "guide/operate/hosts.md#unconfirmed-workers",
                          "Traffic avoids that worker where an app has enough other machines"],
  "isolated-worker":     ["problem", "is cut off from its region", "Open the gossip port for UDP and TCP, and check the host's network", "guide/operate/hosts.md#a-worker-that-is-cut-off-from-its-region",
                          "Its machines may lose their traffic, and its lookups depend on another agent"],
  "divided-cluster":     ["problem", "has a network partition", MEMBERS, "guide/operate/sizing.md#ports", PARTITION],
  "differing-copies":    ["problem", "has different rows than a peer", "Find the replica that differs with `patina verify CLUSTER`", "guide/use/tables.md#checking-and-repairing-replicas",
                          "Agents may return different endpoints for the same app"],
  "missing-local-apps":  ["problem", "lacks local apps that other clusters have", "Compare the clusters with `patina apps local list`, and add the missing patterns", "guide/operate/monitoring.md#local-apps",
                          "Lookups in that cluster can return another region's machines for those apps"],
  "regionless-clients":  ["warning", "has clients that name no region", "Set the proxy's xDS locality or Consul datacenter, or point it at a worker in its region", "guide/use/lookups.md#keeping-an-app-in-its-region",
                          "Such a client keeps its last list of the local app, which may have another region's machines"],
  "silent-region":       ["problem", "is not sending heartbeats", "Check that its agents are running, and that they can reach global.apis", "runbooks/lost-region.md",
                          "Routers may not find apps that are new in this region"],
  "unstarted-region":    ["warning", "has not reported yet", "Start its first agent", "guide/operate/regions.md#adding-a-region", NONE],
  "routers-in-one-region": ["warning", "runs in one region only", "Add a router in another region", "guide/reference/guarantees.md#single-faults", NONE],
  "overwriting-store":   ["problem", "has a store that ignores conditional writes", "Add create_only=0 to the store's URL", "guide/operate/backups.md#if-the-store-ignores-conditional-writes",
                          "Traffic is not affected, but restore commands refuse this store"],
  "refused-checkpoint":  ["warning", "failed to write a checkpoint", DOCTOR, "guide/operate/backups.md#when-the-store-fails", BACKUP],
  "waiting-changes":     ["warning", "has changes that are not backed up", `${DOCTOR}, and check checkpoint.schedule`, "guide/operate/backups.md#when-the-store-fails", BACKUP],
  "old-checkpoint":      ["warning", "has no recent checkpoint", DOCTOR, "guide/operate/backups.md#when-checkpoints-are-taken-and-deleted", BACKUP],
  "unread-store":        ["warning", "has a store that this host cannot read", DOCTOR, "guide/operate/backups.md#when-the-store-fails", UNKNOWN],
  "unchecked-cluster":   ["warning", "rejects your credential", "Use a credential with read permission for that cluster", "guide/operate/security.md#who-may-call-the-api", UNKNOWN],
  "unreached-agents":    ["warning", "has agents that this command cannot reach", "For a direct view, run `patina status` with a credential inside the fleet's network", "guide/operate/install.md", UNKNOWN],
  "partial-view":        ["note", "was not checked", "Ask a router with --addr, or declare a single region standalone", "guide/operate/troubleshooting.md#a-command-or-a-write-fails", UNKNOWN],
  "dns-refused":         ["warning", "refuses some DNS callers", "Allow those callers, or block them with a firewall", "guide/operate/security.md#who-may-query-the-dns",
                          "Those callers cannot resolve apps at this agent"],
  "old-release":         ["warning", "runs an unsupported release", "Upgrade Patina on that host, and restart its agent", "guide/operate/upgrading.md#from-an-older-release",
                          "Traffic may be affected, because that release is not supported beside this one"],
  unnamed:               ["warning", "reports a fault", "Follow the advice in the agent's message", "guide/operate/monitoring.md#findings",
                          UNMEASURED],
} as const satisfies Record<string, Kind>;

export type FindingName = keyof typeof ALERTED | keyof typeof OTHERS;

/** All kinds. Findings of equal severity are shown in this order. */
export const KINDS: Readonly<Record<FindingName, Kind>> = { ...OTHERS, ...ALERTED };

/** The labels of `patina_findings`. */
export const ALERTED_SEVERITIES: Readonly<Record<string, Severity>> = Object.fromEntries(
  Object.entries(ALERTED).map(([name, [severity]]) => [name, severity]),
);

export function severityOf(name: FindingName): Severity {
  const [severity] = KINDS[name];
  return severity;
}

interface KindDefaults {
  readonly severity: Severity;
  readonly title: string;
  readonly remedy: string;
  readonly runbook: string;
  readonly impact: string;
}

/** Looks up a kind. An unknown name, which an agent of another release may report, gets a generic entry. */
export function kindOf(name: string): KindDefaults {
  const row = Object.hasOwn(KINDS, name) ? KINDS[name as FindingName] : KINDS.unnamed;
  const [severity, title, remedy, runbook, impact] = row;
  return { severity, title, remedy, runbook, impact };
}
