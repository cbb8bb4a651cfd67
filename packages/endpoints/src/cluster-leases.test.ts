/** Which agent ends the lease of a cluster's registrar, and when. */
import { expect, test } from "vitest";
import { isLeaseOverdue, KubernetesLeases, POD_GRACE_MINUTES } from "./cluster-leases.ts";
import { clusterOfSource, LEASE_TICKS, prefixesWithoutLiveLease, type RegistrarState } from "./leases.ts";

const WELL = { failing: {}, problems: [] };
const atA: RegistrarState = { source: "k8s:east", isLapsed: false, boot: "a", report: JSON.stringify(WELL) };
const [NOW_MS, OUTLAST_MS] = [1_800_000_000_000, POD_GRACE_MINUTES * 60_000];
const markedAt = (silentSinceMs: number): RegistrarState => ({
  ...atA,
  report: JSON.stringify({ ...WELL, silentSinceMs }),
});
const [atB, lapsed, marked] = [{ ...atA, boot: "b" }, { ...atA, isLapsed: true }, markedAt(NOW_MS)];

function dueAfter(ticks: number, leases: KubernetesLeases, state: RegistrarState, isUp = true, isCoordinator = true) {
  const holders = { isUp: () => isUp, isCoordinator: () => isCoordinator };
  for (let n = 0; n < ticks; n++) leases.tick([state], holders);
  return leases.statesToWrite([state], holders, NOW_MS);
}

test("a running registrar costs no write, and its agent marks the lease of a silent one", () => {
  const a = new KubernetesLeases("a");
  expect(a.renew("k8s:east", WELL, [lapsed])).toEqual([atA]);
  for (let n = 0; n < 3; n++)
    expect([...dueAfter(LEASE_TICKS, a, atA), ...a.renew("k8s:east", WELL, [atA])]).toEqual([]);
  expect(dueAfter(LEASE_TICKS + 1, a, atA, true, false)).toEqual([marked]);
  expect([atA, marked, lapsed].map(isLeaseOverdue)).toEqual([false, true, true]);
  expect(a.renew("k8s:east", WELL, [marked])).toEqual([atA]);
});

test("a marked lease lapses after its time, also at an agent that has restarted, and also if a wrong clock has marked it", () => {
  const [waiting, over] = [markedAt(NOW_MS - OUTLAST_MS), markedAt(NOW_MS - OUTLAST_MS - 1)];
  expect(dueAfter(LEASE_TICKS + 1, new KubernetesLeases("a"), waiting)).toEqual([]);
  expect(dueAfter(LEASE_TICKS, new KubernetesLeases("a"), over)).toEqual([]);
  expect(dueAfter(LEASE_TICKS + 1, new KubernetesLeases("a"), over)).toEqual([{ ...over, isLapsed: true }]);
  const [a, ahead] = [new KubernetesLeases("a"), markedAt(2 * NOW_MS)];
  expect(dueAfter(LEASE_TICKS + OUTLAST_MS / 1000, a, ahead)).toEqual([]);
  expect(dueAfter(1, a, ahead)).toEqual([{ ...ahead, isLapsed: true }]);
});

test("a lease that an agent of 0.2.0 has ended stays ended", () => {
  expect(dueAfter(3 * LEASE_TICKS, new KubernetesLeases("a"), lapsed)).toEqual([]);
});

test("a lease moves with its registrar, and the former holder leaves it alone", () => {
  const a = new KubernetesLeases("a");
  dueAfter(LEASE_TICKS, a, atA);
  expect(new KubernetesLeases("b").renew("k8s:east", WELL, [atA])).toEqual([atB]);
  expect(dueAfter(3 * LEASE_TICKS, a, atB)).toEqual([]);
});

test("the agent in charge marks the lease of a silent agent, after the registrar has had time to move", () => {
  const c = new KubernetesLeases("c");
  expect(dueAfter(LEASE_TICKS, c, atA, false)).toEqual([]);
  expect(dueAfter(1, c, atA, false, false)).toEqual([]);
  expect(dueAfter(1, c, atA, false)).toEqual([marked]);
  expect(dueAfter(0, c, atB, false)).toEqual([]);
});

test("no cluster's rows can begin like another's", () => {
  expect(["k8s:east", "k8s:east/a", "k8s:", "docker"].map(clusterOfSource)).toEqual(["east", ...Array(3)]);
});

test("a source may name one namespace", () => {
  expect(["k8s:east:shop", "k8s:east:", "k8s:east:a:b"].map(clusterOfSource)).toEqual(["east", ...Array(2)]);
});

test("a row is silent only if no running registrar covers it", () => {
  const [whole, shop, bank] = ["k8s/east/", "k8s/east/shop/", "k8s/east/bank/"];
  const ids = [`${shop}web/a`, `${bank}web/b`, `${bank}web/c`];
  expect(prefixesWithoutLiveLease([whole], [], ids)).toEqual([whole]);
  expect(prefixesWithoutLiveLease([whole], [shop], ids)).toEqual([bank]);
  expect(prefixesWithoutLiveLease([shop], [bank], ids)).toEqual([shop]);
  expect(prefixesWithoutLiveLease([shop], [whole], ids)).toEqual([]);
});
