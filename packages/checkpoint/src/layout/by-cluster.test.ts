import { mkdtempSync, rmSync, statSync, chmodSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { markMoved } from "../moving/move-records.ts";
import { openObjectStore } from "../open-object-store.ts";
import { clusterStoreUrl, enclosingUrl } from "./by-cluster.ts";
import { findLayout } from "./find-layout.ts";

function newDirectory(): string {
  const dir = mkdtempSync(join(tmpdir(), "patina-layout-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

test.each([
  ["s3://bucket", "s3://bucket/by-cluster/iad"],
  ["s3://bucket/patina?endpoint=http://host/", "s3://bucket/patina/by-cluster/iad?endpoint=http://host/"],
  ["file:///mnt/patina", "file:///mnt/patina/by-cluster/iad"],
])("%s has the store %s", (url, store) => {
  expect([clusterStoreUrl(url, "iad"), enclosingUrl(store), enclosingUrl(url)]).toEqual([store, url, undefined]);
});

test("a cluster's folders inherit the access of the shared directory", async () => {
  const dir = newDirectory();
  chmodSync(dir, 0o2770);
  await openObjectStore(clusterStoreUrl(`file://${dir}/`, "iad")).putIfAbsent("v1/object", Buffer.from("data"));
  for (const folder of ["by-cluster", "by-cluster/iad", "by-cluster/iad/v1"])
    expect(statSync(join(dir, folder)).mode & 0o777).toBe(0o770);
});

test("leftovers are no backup, but the marker of a move stands for one", async () => {
  const url = `file://${newDirectory()}`;
  const objects = openObjectStore(url);
  for (const key of ["v1/iad/check.json", "by-cluster/iad/doctor/1/object"])
    await objects.putIfAbsent(key, Buffer.from("{}"));
  expect(await findLayout(url, openObjectStore)).toEqual({ kind: "empty" });
  await markMoved(objects, "s3://elsewhere");
  expect(await findLayout(url, openObjectStore)).toEqual({ kind: "shared", mode: undefined });
});
