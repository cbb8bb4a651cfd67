/** How long an agent remembers that a registrar cannot read its source. */
import { expect, test } from "vitest";
import { LEASE_TICKS } from "./leases.ts";
import { isLastingFailure, SOURCE_READS_MAX, SourceReads } from "./source-reads.ts";

const failure = { error: "cannot read its containers", seconds: 0 };

test("a failure ends with a renewal, or when its registrar no longer repeats it", () => {
  const reads = new SourceReads();
  for (const source of ["file", "docker"]) reads.note(source, failure);
  reads.note("file");
  for (let tick = 0; tick < LEASE_TICKS; tick++) reads.tick();
  expect(reads.list()).toEqual([
    { source: "docker", failure, ageTicks: LEASE_TICKS },
    { source: "file", failure: undefined, ageTicks: LEASE_TICKS },
  ]);
  reads.tick();
  expect(reads.list()).toEqual([]);
});

test("at the limit, the source that has been silent for longest is forgotten", () => {
  const reads = new SourceReads();
  for (let n = 0; n < SOURCE_READS_MAX; n++) reads.note(`k8s:${n}`, failure);
  for (const source of ["k8s:0", "docker"]) reads.note(source, failure);
  const sources = reads.list().map(({ source }) => source);
  expect([sources.length, sources.includes("k8s:0"), sources.includes("k8s:1")]).toEqual([
    SOURCE_READS_MAX,
    true,
    false,
  ]);
});

test("a failure that is no longer than a lease is no cause for a warning", () => {
  expect([LEASE_TICKS, LEASE_TICKS + 1].map((seconds) => isLastingFailure({ ...failure, seconds }))).toEqual([
    false,
    true,
  ]);
});
