/**
 * Builds the additional section of an SRV response, which saves clients an address query for each target host.
 * Encoded records are `Bytes`, which are strings with one character per byte, so `+` joins them.
 */
import { type SrvRecord, SRV_TARGET_AT } from "./records.js";
import { type Bytes, pointerTo } from "./wire.js";

const POINTER_BYTES = 2;

/**
 * `services` are the response's SRV records, which begin at the byte `offset`. They share `room` bytes with the
 * additional records. A target is included only if all its addresses fit.
 */
export function addressesOfTargets(services: readonly SrvRecord[], offset: number, room: number): Bytes[] {
  let bytesLeft = room - services.reduce((sum, { record }) => sum + record.length, 0);
  let recordOffset = offset;
  const additionals: Bytes[] = [];
  for (const service of services) {
    const { record, addresses } = service;
    const bytesNeeded = addresses.reduce((sum, { length }) => sum + POINTER_BYTES + length, 0);
    if (bytesNeeded <= bytesLeft && isFirstForItsHost(service, services)) {
      bytesLeft -= bytesNeeded;
      // Each address record is named by a DNS compression pointer to the target inside the SRV record.
      for (const address of addresses) additionals.push(pointerTo(recordOffset + SRV_TARGET_AT) + address);
    }
    recordOffset += record.length;
  }
  return additionals;
}

/** Several records may name the same host with different ports. Its addresses are needed only once. */
function isFirstForItsHost(service: SrvRecord, services: readonly SrvRecord[]): boolean {
  return services.find(({ host }) => host === service.host) === service;
}
