/** Today's command ends with the same status as the last release's, and prints all its JSON fields. */
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import {
  buildRelease,
  CHECKOUT,
  type Fleet,
  LAST_RELEASE,
  needsRelease,
  outputOf,
  runPatina,
  until,
} from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

/** DIR stands for a directory that each program has to itself. */
const LINES = [
  "tls ca DIR/ca --region iad",
  "tls ca DIR/other --region IAD",
  "tls ca DIR/other",
  "tls issue --ca DIR/ca --out DIR/member",
  "tls show DIR/member/member.crt -o json",
  "checkpoint keygen DIR/key",
  "region restore --from latest",
  "region rollback --region iad --region fra --to latest",
  "fleet init --region iad fra --dir DIR/fleet",
  "fleet add g --global --address 127.0.0.2 --dir DIR/fleet --out DIR/g",
  "fleet add a --region iad --address 127.0.0.3 --dir DIR/fleet --out DIR/a",
  "fleet add b --region syd --address 127.0.0.4 --dir DIR/fleet --out DIR/b",
  "fleet list --dir DIR/fleet -o json",
  "fleet renew --region iad --dir DIR/fleet --out DIR/files",
  "region retire --region nowhere --dry-run",
  "workers remove nobody --region iad --revoke",
  "config check DIR/absent.toml -o json",
  "apps explain web -o json",
  "apps explain absent -o json",
  "apps history web -o json",
  "apps resolve web -o json",
  "members --global -o json",
  "verify --region iad -o json",
  "checkpoint list --region iad -o json",
  "region restore --region iad --from latest --replace --dry-run -o json",
  "region restore --region nowhere --from latest --dry-run",
  "region restore --global --from regions --dry-run -o json",
  "status -o json",
  "workers list --region iad -o json",
  "token create --right read --region iad -o json",
  "token list --region iad -o json",
  "events --region iad -o json",
  "salvage list --region iad -o json",
  "checkpoint verify latest --region iad -o json",
  "fleet init --region iad --standalone --dns 8600 --register --docker --dir DIR/standalone",
  "fleet add worker --region iad --address 127.0.0.5 --dir DIR/standalone --out DIR/worker",
  "fleet add router --global --address 127.0.0.5 --dir DIR/standalone --out DIR/router",
  "fleet list --dir DIR/standalone -o json",
  "apps list --health unhealthy -o json",
  "apps list --health emptied -o json",
  "fleet init --region iad --checkpoints file://DIR/shared --dir DIR/stores",
  "fleet set-store file://DIR/own --region iad --encrypt --dir DIR/stores",
  "fleet set-store file://DIR/shared/inside --global --dir DIR/stores",
  "fleet settings --dir DIR/stores -o json",
  "checkpoint policy s3://bucket/iad --role writer --principal arn:aws:iam::123456789012:role/iad -o json",
  "checkpoint doctor --region iad -o json",
  "region rollback --region iad --to latest --keep-leased --dry-run -o json",
  "region restore --region iad --from latest --replace --at-once --dry-run -o json",
  "region restore --region iad --from latest --keep-leased",
  "fleet init --region iad --dir DIR/ports",
  "fleet add worker --region iad --address 127.0.0.6 --api-port 9080 --dir DIR/ports --out DIR/moved",
  "fleet list --dir DIR/ports -o json",
  "fleet upgrade DIR/absent.deb --dir DIR/ports --dry-run",
  "apps local add db -o json",
  "apps local list -o json",
];

function fieldsIn(value: unknown, path = ""): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => fieldsIn(item, `${path}[]`));
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, inner]) => [`${path}.${key}`, ...fieldsIn(inner, `${path}.${key}`)]);
}

describe("scripts keep working", needsRelease(LAST_RELEASE), () => {
  let fleet: Fleet;

  beforeAll(async () => {
    fleet = await startQuietFleet({ global: 1, iad: 1 }, {}, { spawnSetup: true });
    await fleet.machines.start([{ app: "web", worker: fleet.host("iad-1") }]);
    await until("web is resolved", async () => (await fleet.patina("apps", "resolve", "web")).status === 0, 30_000);
    await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
  });

  afterAll(async () => fleet.stop());

  function runnerOf(release: string): (line: string) => Promise<{ status: number; fields: string[] }> {
    const dir = mkdtempSync(join(fleet.dir, "scripts-"));
    return async (line) => {
      const words = line.replaceAll("DIR", dir).split(" ");
      const { status, stdout } = await runPatina(words, fleet.env, release);
      return { status, fields: line.endsWith("-o json") ? [...new Set(fieldsIn(JSON.parse(stdout)))] : [] };
    };
  }

  test("for the last release", { timeout: 900_000 }, async () => {
    const [released, present] = [runnerOf(buildRelease(LAST_RELEASE)), runnerOf(CHECKOUT)];
    for (const line of LINES) {
      const [was, is] = [await released(line), await present(line)];
      const lost = was.fields.filter((field) => !is.fields.includes(field));
      expect.soft({ status: is.status, lost }, line).toEqual({ status: was.status, lost: [] });
    }
  });
});
