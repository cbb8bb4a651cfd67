/**
 * A table of how Patina treats each field, parameter, header and DNS name of Consul's discovery API. Each is `carried`
 * (supported), `harmless` (ignored without affecting lookups) or `unsupported`. The manual's compatibility page is
 * generated from this table, and a test sends a request for each entry. The entries for fields and for scopes, such as
 * namespaces, are derived from the tables that the agents use, so the two cannot disagree.
 *
 * Unknown parameters are not rejected, because Consul ignores them, and its clients rely on that.
 */
import { type Entries, type Entry, fieldEntries, refused, scopeEntries } from "./boundary-entries.ts";
import { CHECK_FIELDS, SERVICE_FIELDS } from "./fields.ts";
import { carried, harmless, LISTED_FIELDS, unsupported } from "./listed-fields.ts";
import { SCOPES } from "./scopes.ts";

/** A DNS name that has no records. */
const unanswered = (note: string): Entry => ({ ...unsupported(note), reaction: "unanswered" });

const LOCAL_READ = harmless("every lookup reads the agent's own replica");
const OTHER_ROUTES = harmless("Consul's lookups ignore it too");
const NO_MESH = unanswered("Patina has no service mesh");
const NO_NODES = unanswered("Patina's DNS has no node names");
const TOKEN = carried("a Patina token with the `discover` permission");

export const BOUNDARY = {
  serviceDefinition: fieldEntries(SERVICE_FIELDS),
  checkDefinition: fieldEntries(CHECK_FIELDS),
  ...LISTED_FIELDS,
  lookupParameter: {
    dc: carried("the region"),
    datacenter: carried("the same as `dc`"),
    passing: carried(),
    tag: carried(),
    filter: carried("`matches`, `any` and `all` are refused"),
    index: carried("a blocking query wakes only when its own result changes"),
    wait: carried(),
    pretty: carried(),
    token: TOKEN,
    stale: LOCAL_READ,
    max_stale: LOCAL_READ,
    leader: LOCAL_READ,
    cached: LOCAL_READ,
    "merge-central-config": harmless("it only affects the proxies of the service mesh"),
    "relay-factor": OTHER_ROUTES,
    "local-only": OTHER_ROUTES,
    connect: OTHER_ROUTES,
    global: OTHER_ROUTES,
    consistent: unsupported("the lookup is answered, but may lack a recent change on another host"),
    near: unsupported("the lookup returns the same machines, but sorts them by region and id"),
    "node-meta": unsupported("only `region:REGION` matches, and any other key gives an empty list"),
    ...scopeEntries("parameters"),
  },
  agentParameter: {
    "replace-existing-checks": carried(
      "the checks inside an earlier registration are replaced even without it, but separately registered checks are kept",
    ),
    enable: carried(),
    reason: carried(),
    note: carried("it is the check's output, which only `patina apps explain APP` and the dashboard show"),
    format: carried(),
    filter: refused("filter the list yourself, or ask the catalog"),
    hash: refused("wait for changes at `/v1/health/service/NAME`"),
  },
  requestHeader: {
    "X-Consul-Token": TOKEN,
    Authorization: TOKEN,
    Accept: carried("`text/plain` has the effect of `format=text`"),
    "Accept-Encoding": harmless("responses are not compressed"),
    "Content-Type": harmless("every body is read as JSON"),
    "Cache-Control": LOCAL_READ,
    ...scopeEntries("header"),
  },
  responseHeader: {
    "X-Consul-Index": carried(),
    "X-Consul-LastContact": carried("the age of the answer"),
    "X-Consul-KnownLeader": carried("always `true`"),
    "X-Consul-Effective-Consistency": carried("repeats the mode that the client asked for"),
    "X-Consul-Query-Backend": carried("always `blocking-query`"),
    "X-Consul-Default-ACL-Policy": carried("always `allow`, even if the listener requires a token"),
    "X-Cache": carried("always `MISS`, if the request has `cached`"),
    Age: harmless("never sent, since it belongs to a cache hit"),
    "X-Consul-Results-Filtered-By-ACLs": harmless(
      "never sent, since Patina refuses a lookup instead of hiding results",
    ),
    "X-Consul-ContentHash": unsupported("never sent, since `hash` is refused"),
    "X-Consul-Translate-Addresses": unsupported("never sent, since every region gets the same address for a machine"),
  },
  dnsName: {
    "APP.service.consul": carried(),
    "TAG.APP.service.consul": carried(),
    "APP.service.REGION.consul": carried(),
    "APP.service.REGION.dc.consul": carried(),
    "_APP._tcp.service.consul": carried(),
    "_APP._TAG.service.consul": carried(),
    "APP.query.consul": carried("the app with this name, whatever a prepared query in Consul says"),
    "_APP._tcp.query.consul": carried("the same as `APP.query.consul`"),
    "APP.query.REGION.consul": unanswered("Patina has no prepared queries"),
    "_APP._tcp.consul": unanswered("add the label `service`"),
    "APP.service.NAME.port.consul": unanswered("a machine has only the default port"),
    "APP.service.NAME.peer.consul": unanswered(SCOPES.peer.why),
    "APP.service.NAME.sg.consul": unanswered(SCOPES.group.why),
    "APP.service.NAME.ns.consul": unanswered("leave out the namespace, even if it is `default`"),
    "APP.service.NAME.ap.consul": unanswered("leave out the partition, even if it is `default`"),
    "APP.service.NAME.REGION.consul": unanswered("this is the older form of a name with a namespace"),
    "NODE.node.consul": NO_NODES,
    "NODE.node.REGION.consul": NO_NODES,
    "NODE.node.NAME.peer.consul": NO_NODES,
    "HEX.addr.REGION.consul": unanswered("the targets of Patina's SRV records are named `ip-HEX.consul`"),
    "APP.connect.consul": NO_MESH,
    "APP.virtual.consul": NO_MESH,
    "APP.ingress.consul": NO_MESH,
    "ADDRESS.in-addr.arpa": unsupported("reverse lookups get REFUSED"),
    "ADDRESS.ip6.arpa": unsupported("reverse lookups get REFUSED"),
  },
} satisfies Record<string, Entries>;
