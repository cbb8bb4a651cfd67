/**
 * The DNS server's two zones: the agent's own domain, as in `web.internal`, and `consul`, as in `web.service.consul`.
 * This file finds a query's zone, and directly answers the names that do not refer to an app.
 */
import { CONSUL_DOMAIN } from "@patina/endpoints";
import type { HostNames } from "../host-names.js";
import { replyForAddress, replyForHost } from "./host-replies.js";
import type { Labels } from "./names.js";
import type { Query } from "./query.js";
import type { Reply, Transport } from "./reply.js";
import { decodeName } from "./wire.js";
import { decodeIpLabel, type DnsConfig, Zone } from "./zone.js";

type ClassifiedName =
  | { readonly kind: "answered"; readonly reply: Reply }
  | { readonly kind: "possible-app"; readonly zone: Zone; readonly labels: Labels };

export class ServedZones {
  readonly own: Zone;
  readonly consul: Zone;
  /** The host names with which machines were registered, such as `db1.example.com`. */
  readonly #machineHostNames: HostNames;

  constructor(config: DnsConfig, machineHostNames: HostNames) {
    this.own = new Zone(config);
    this.consul = new Zone({ ...config, domain: CONSUL_DOMAIN, ttlSeconds: config.consulTtlSeconds ?? 0 });
    this.#machineHostNames = machineHostNames;
  }

  classify(query: Query, transport: Transport, serverAddress: string | undefined): ClassifiedName {
    const name = decodeName(query.name);
    const labelsByZone = this.#labelsByZone(query, name);
    const labels = labelsByZone.own ?? labelsByZone.consul;
    // Outside both zones, the name can only be a machine's host name.
    if (labels === undefined) {
      const reply = replyForHost(query, transport, name.toLowerCase(), this.#machineHostNames, this.own);
      return { kind: "answered", reply };
    }

    const zone = labelsByZone.own === undefined ? this.consul : this.own;
    if (labels.length === 0) return { kind: "answered", reply: zone.apexReply(query, serverAddress) };
    // A synthetic name `ip-<hex>`, the target of an SRV record, contains its own address.
    const address = decodeIpLabel(labels.join("."));
    if (address !== undefined) return { kind: "answered", reply: replyForAddress(query, address, zone) };
    return { kind: "possible-app", zone, labels: labelsByZone };
  }

  /** The labels in front of each zone's domain. `web.internal` gives `{ own: ["web"], consul: undefined }`. */
  #labelsByZone(query: Query, name: string): Labels {
    const own = this.own.labelsOf(query, name);
    if (own !== undefined) removeServicePrefix(own);
    // A machine's host name may end in `.node.consul`. It must still resolve, because it is an SRV record's target.
    const isMachineHost = this.#machineHostNames.has(name.toLowerCase());
    return { own, consul: isMachineHost ? undefined : this.consul.labelsOf(query, name) };
  }
}

/** Strips the prefix of an SRV query in place, so that `_http._tcp.web` becomes `web`. The last label always stays. */
function removeServicePrefix(labels: string[]): void {
  while (labels.length > 1 && labels[0]?.startsWith("_") === true) labels.shift();
}
