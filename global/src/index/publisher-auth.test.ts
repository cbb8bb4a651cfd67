/** Which authorities a global agent starts with. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Issuer } from "@patina/security/testing";
import type { Logger } from "@patina/telemetry";
import { PublisherAuth } from "./publisher-auth.ts";

const authority = await new Issuer(1_800_000_000_000).authority("iad");
let dir: string;
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "patina-borders-"))));
afterEach(() => rmSync(dir, { recursive: true }));

interface Opened {
  readonly regions: readonly string[];
  readonly errors: unknown[];
  readonly fault: string | undefined;
}

async function open(): Promise<Opened> {
  const errors: unknown[] = [];
  const log = {
    error: (fields: unknown) => errors.push(fields),
    warn: () => undefined,
    info: () => undefined,
  } as unknown as Logger;
  const publisherAuth = await PublisherAuth.open({ authorities: dir, isInsecure: false, isRevoked: () => false, log });
  publisherAuth.close();
  expect(
    publisherAuth.regions.every((region) => publisherAuth.mayPublish(region)) && !publisherAuth.mayPublish("syd"),
  ).toBe(true);
  return { regions: publisherAuth.regions, errors, fault: publisherAuth.caFilesWarning };
}

test("an unreadable file excludes only its region, and is reported", async () => {
  writeFileSync(join(dir, "iad.crt"), authority.certificate);
  writeFileSync(join(dir, "fra.crt"), "");
  const { regions, errors, fault } = await open();
  expect(regions).toEqual(["iad"]);
  expect(fault).toContain("fra.crt contains no complete certificate");
  expect(errors).toEqual([
    { region: "fra", problem: expect.stringContaining("fra.crt contains no complete certificate") },
  ]);
});

test("starts if every file is unreadable, and says so", async () => {
  writeFileSync(join(dir, "fra.crt"), authority.certificate);
  expect(await open()).toMatchObject({ regions: [], fault: expect.stringContaining("not of fra") });
});

test("refuses to start without the directory", async () => {
  rmSync(dir, { recursive: true });
  await expect(open()).rejects.toMatchObject({ code: "config-invalid" });
  mkdirSync(dir);
});

test("starts without any file, and waits for the first", async () => {
  expect(await open()).toEqual({ regions: [], errors: [], fault: undefined });
});
