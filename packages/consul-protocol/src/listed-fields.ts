/**
 * Classifies each field that Consul's API returns for a service, a check or a node, by what happens to it in a move to
 * Patina. A field is either carried over, dropped harmlessly, or unsupported. The fields are those of Consul's Go
 * client 1.35.
 */
import { SCOPES } from "./scopes.ts";

export interface Treatment {
  /** Dropping a `harmless` field never changes which machine a client reaches. Dropping an `unsupported` one may. */
  readonly support: "carried" | "harmless" | "unsupported";
  /** An explanation for users, as a clause without a full stop. It may be empty for a carried field. */
  readonly note: string;
}

export const carried = (note = ""): Treatment => ({ support: "carried", note });
export const harmless = (note: string): Treatment => ({ support: "harmless", note });
export const unsupported = (note: string): Treatment => ({ support: "unsupported", note });

const NO_MESH = unsupported("Patina has no service mesh");
const NO_NAMESPACES = unsupported(SCOPES.namespace.why);
const NO_LOCALITY = harmless("only Consul's service mesh routes by locality");
const OF_ONE_CHECK = harmless("the catalog combines a service's checks into one");
const COMMON = {
  Partition: unsupported(SCOPES.partition.why),
  PeerName: unsupported(SCOPES.peer.why),
  CreateIndex: harmless("Patina has its own indexes"),
  ModifyIndex: harmless("Patina has its own indexes"),
};

/** An unsupported field matters only if its value differs from the one that Consul adds by itself. */
export const LISTED_FIELDS: Readonly<Record<"service" | "check" | "node", Readonly<Record<string, Treatment>>>> = {
  service: {
    ID: carried("a service from a file has the ID `WORKER/file/ID`"),
    Service: carried(),
    Address: carried("a service without an address gets its worker's"),
    Port: carried("a service without a port has no SRV record, whereas Consul returns port 0"),
    Tags: carried("the reserved tags `patina.weight=N` and `patina.failing` are omitted"),
    Meta: carried("Patina adds the key `region`"),
    Weights: carried("only `Passing` counts, and the catalog rounds a machine's weight to an integer of at least 1"),
    Datacenter: carried("the region"),
    ContentHash: harmless("Patina computes its own"),
    Locality: NO_LOCALITY,
    TaggedAddresses: unsupported("a machine has one address"),
    Ports: unsupported("a machine has only the default port"),
    SocketPath: unsupported("a machine has an address and a port"),
    EnableTagOverride: unsupported("only the registrar sets the tags"),
    Kind: NO_MESH,
    Proxy: NO_MESH,
    Connect: NO_MESH,
    AI: NO_MESH,
    Namespace: NO_NAMESPACES,
    ...COMMON,
  },
  check: {
    Node: carried(),
    Status: carried(
      "`warning` counts as passing, unless the registrar has `--only-passing`; `serfHealth` is critical while the worker is down",
    ),
    ServiceID: carried(),
    ServiceName: carried(),
    ServiceTags: carried(),
    CheckID: OF_ONE_CHECK,
    Name: OF_ONE_CHECK,
    Notes: OF_ONE_CHECK,
    Output: OF_ONE_CHECK,
    Type: OF_ONE_CHECK,
    Interval: OF_ONE_CHECK,
    Timeout: OF_ONE_CHECK,
    Definition: OF_ONE_CHECK,
    ExposedPort: OF_ONE_CHECK,
    Namespace: NO_NAMESPACES,
    ...COMMON,
  },
  node: {
    Node: carried("the worker's name; apart from the agent that you query, only workers with machines are listed"),
    Address: carried(
      "the address that the worker's agent advertises; an instance's address is used if the worker has no agent, or if a field needs an IP address and the agent advertises a name",
    ),
    Datacenter: carried("the region"),
    ID: harmless("Patina derives its own from the region and the name"),
    Locality: NO_LOCALITY,
    TaggedAddresses: unsupported("a worker has one address"),
    Meta: unsupported("a node's only metadata key is `region`"),
    ...COMMON,
  },
};
