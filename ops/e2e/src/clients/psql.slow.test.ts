/** Follows the section about PostgreSQL's clients, at an agent with a certificate and enforced access. */
import { must } from "@patina/base";
import { needs } from "@patina/base/testing";
import { Fleet, type Host, manualText, Runbook, type Settings, Terminal } from "@patina/testkit";
import { parse } from "smol-toml";
import { expect, onTestFinished, test } from "vitest";

const SECTION = "use/tables#PostgreSQL clients";
const TEXT = manualText(SECTION);

function settings({ postgres }: Host): Settings {
  const printed = must(/```toml\n([^]*?)```/.exec(TEXT)?.[1], "a configuration");
  return { "checkpoint.schedule": "off", ...parse(printed.replace("127.0.0.1:5470", postgres)) };
}

test(
  "the guide's configuration and commands run as printed, also with its settings for TLS",
  needs("psql"),
  async () => {
    const fleet = await Fleet.start({ hosts: { iad: 1 }, machines: 0, settings });
    onTestFinished(async () => fleet.stop());
    await fleet.client("iad-1").transact(["INSERT INTO machines (id, app) VALUES ('m-1', 'hello'), ('m-2', 'hello')"]);
    const [host = "", port = ""] = fleet.host("iad-1").postgres.split(":");
    const places = { "=127.0.0.1": `=${host}`, "=5470": `=${port}`, TOKEN: await fleet.token("iad", "read") };
    const tls = must(/`(PGSSLMODE=[^`]+)`/.exec(TEXT)?.[1], "settings for TLS");

    for (const psql of ["psql", `${tls} psql`]) {
      const page = new Runbook(`../guide/${SECTION}`, fleet.patina);
      const terminal = new Terminal(page, fleet.authority("iad"), places);
      await terminal.next("export");
      expect(await terminal.next("psql", { psql })).toMatch(/public \| machines +\| table[^]*hello \| +2\n/);
      expect(page.left).toEqual([]);
    }
  },
);
