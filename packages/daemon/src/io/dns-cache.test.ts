/** The cache while the DNS answers, is slow, or is down. */
import { beforeEach, expect, test } from "vitest";
import { DnsCache } from "./dns-cache.ts";
import type { Family } from "./dns-lookup.ts";

let nowMs: number;
let asked: { host: string; answer: (...addresses: string[]) => void }[];
let names: DnsCache;

beforeEach(() => {
  [nowMs, asked] = [0, []];
  names = namesOf(4);
});

function namesOf(family: Family): DnsCache {
  const lookup = (host: string, _: Family, answer: (...addresses: string[]) => void): void =>
    void asked.push({ host, answer });
  return new DnsCache({ family, monotonicMs: () => nowMs, lookup });
}

function used(host: string): string[] {
  const addresses: string[] = [];
  names.resolve(host, (address) => addresses.push(address));
  return addresses;
}

test("datagrams that wait for the first answer are sent with it, and no lookup follows for a while", () => {
  const [first, second] = [used("a"), used("a")];
  expect([first, second, asked.length]).toEqual([[], [], 1]);
  asked[0]?.answer("10.0.0.1");
  expect([first, second]).toEqual([["10.0.0.1"], ["10.0.0.1"]]);
  expect([used("a"), asked.length]).toEqual([["10.0.0.1"], 1]);
});

test("a name is looked up again in the background, and keeps its address when that fails", () => {
  used("a");
  asked[0]?.answer("10.0.0.1");
  nowMs = 60_000;
  expect([used("a"), asked.length]).toEqual([["10.0.0.1"], 2]);
  asked[1]?.answer();
  expect([used("a"), asked.length]).toEqual([["10.0.0.1"], 2]);
  nowMs = 120_000;
  used("a");
  asked[2]?.answer("10.0.0.2");
  expect(used("a")).toEqual(["10.0.0.2"]);
});

test("a failed name is soon looked up again, and the datagrams that waited for it are dropped", () => {
  const lost = used("a");
  asked[0]?.answer();
  expect([used("a"), asked.length]).toEqual([[], 1]);
  nowMs = 3000;
  const later = used("a");
  asked[1]?.answer("10.0.0.1");
  expect([lost, later]).toEqual([[], ["10.0.0.1"]]);
});

test("a slow DNS gets two lookups at once, and a limited number of datagrams wait", () => {
  for (const host of ["a", "b", "c", "d"]) used(host);
  expect(asked.map(({ host }) => host)).toEqual(["a", "b"]);
  const late = Array.from({ length: 1000 }, () => used("a"));
  asked[0]?.answer("10.0.0.1");
  expect(late.filter(({ length }) => length > 0).length).toBeLessThan(100);
  used("c");
  expect(asked.map(({ host }) => host)).toEqual(["a", "b", "c"]);
});

test("addresses need no lookup, and an IPv6 socket reaches IPv4 addresses", () => {
  expect([used("10.0.0.1"), asked.length]).toEqual([["10.0.0.1"], 0]);
  names = namesOf(6);
  expect([used("10.0.0.1"), used("::1"), asked.length]).toEqual([["::ffff:10.0.0.1"], ["::1"], 0]);
});

test("a name with both families gets datagrams at both, until one of them has sent", () => {
  names = namesOf("both");
  used("a");
  asked[0]?.answer("10.0.0.1", "fd00::1");
  expect(used("a")).toEqual(["::ffff:10.0.0.1", "fd00::1"]);
  names.noteHeard("fd00::1");
  expect(used("a")).toEqual(["fd00::1"]);
});
