/** Evicts a live member that no other has a stream to, so that tombstones can be forgotten. */
import type { NodeId } from "@patina/base";
import { expect, test } from "vitest";
import { testAgentConfig } from "../config.ts";
import type { MembersPort } from "../ports.ts";
import { idOf, ModelDatabase, originOf } from "../testing/model-store.ts";
import { type Host, Net } from "../testing/net.ts";

const EVICT_AFTER_MS = 30_000;
const SOON_MS = 15_000;
const nodes = [1, 2, 3, 4];
const addressOf = (n: number): string => `10.0.0.${n}:1`;

/** Four members that know each other. Evictions are rows, as in production. */
class Enlisted extends ModelDatabase {
  override isDurable = true;

  constructor(n: number) {
    super(n);
    const isEvicted = (node: NodeId): boolean => [...this.rows.keys()].some((key) => key.includes(`gone-${node}`));
    const left = (): number[] => nodes.filter((each) => !isEvicted(idOf(each)));
    this.members = {
      ...this.members,
      roster: () => left().map(idOf),
      copies: () => left().map(originOf),
      isNodeEvicted: isEvicted,
      voters: () => left().map(idOf),
      eviction: (node) => ({ table: "t", values: { id: `gone-${node}`, value: "" } }),
    } satisfies MembersPort;
  }
}

/** The certificate of `expired` no longer opens streams to the members in `from`. Its datagrams still work. */
function start(expired: number, from = nodes): { net: Net; hosts: Host[]; evicted: () => NodeId[][] } {
  const net = new Net();
  const gossip = { ...testAgentConfig.gossip, directMembersMax: nodes.length }; // Each member has a stream to each other.
  net.config = { ...testAgentConfig, gossip, evictAfterMs: EVICT_AFTER_MS };
  const hosts = nodes.map((n) => net.add(n, new Enlisted(n)));
  net.run(5000);
  const isBetween = (a: string, b: string): boolean => a === addressOf(expired) && from.map(addressOf).includes(b);
  net.isCut = (a, b) => isBetween(a, b) || isBetween(b, a);
  net.closeCut();
  const evicted = (): NodeId[][] => {
    return hosts.map(({ database }) => nodes.map(idOf).filter((node) => database.members.isNodeEvicted(node)));
  };
  return { net, hosts, evicted };
}

const NONE = [[], [], [], []];

test.each([1, 3])("evicts member %i once no other has had a stream to it for long, and it catches up later", (n) => {
  const { net, hosts, evicted } = start(n);
  net.run(EVICT_AFTER_MS - SOON_MS);
  expect(evicted()).toEqual(NONE);
  const isAlive = ({ agent }: Host): boolean => agent.members().every(({ state }) => state === "alive");
  expect(hosts.every(isAlive)).toBe(true);
  const stable = hosts.map(({ database }) => database.stable.length);
  net.run(3 * SOON_MS);
  expect(evicted()).toEqual(nodes.map((each) => (each === n ? [] : [idOf(n)])));
  net.put(n === 1 ? 2 : 1, 1, "after", "it");
  net.run(SOON_MS);
  for (const each of nodes.filter((it) => it !== n)) {
    expect(hosts[each - 1]?.database.stable.length).toBeGreaterThan(stable[each - 1] ?? Infinity); // Forgetting tombstones continues.
  }
  net.isCut = () => false; // The certificate is renewed.
  net.run(SOON_MS);
  expect(hosts[n - 1]?.database.rows.has("after")).toBe(true);
});

test("keeps a member that some other has a stream to", () => {
  const { net, evicted } = start(3, [1, 2]);
  net.run(3 * EVICT_AFTER_MS);
  expect(evicted()).toEqual(NONE);
});

test("keeps a member that is reachable again in between", () => {
  const { net, evicted } = start(3);
  const { isCut } = net;
  for (let i = 0; i < 4; i++) {
    net.run(EVICT_AFTER_MS - SOON_MS);
    net.isCut = () => false;
    net.run(SOON_MS / 2);
    net.isCut = isCut;
    net.closeCut();
  }
  expect(evicted()).toEqual(NONE);
});

test("evicts neither of two halves that exchange datagrams but no streams", () => {
  const { net, evicted } = start(0);
  const isLeft = (address: string): boolean => [1, 2].map(addressOf).includes(address);
  net.isCut = (a, b) => isLeft(a) !== isLeft(b);
  net.closeCut();
  net.run(3 * EVICT_AFTER_MS);
  expect(evicted()).toEqual(NONE);
});

test("evicts no member while one peer does not report its streams", () => {
  const { net, evicted } = start(3);
  net.loses = (from, frame) => from === addressOf(2) && frame.kind === "reach";
  net.run(3 * EVICT_AFTER_MS);
  expect(evicted()).toEqual(NONE);
});
