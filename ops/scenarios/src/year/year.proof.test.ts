/** Plays the short year through the command that users run, on the files of the package. */
import { fileURLToPath } from "node:url";
import { needsRealNetwork, runCommand, S3_PROGRAMS } from "@patina/testkit";
import { expect, test } from "vitest";

const MAIN = fileURLToPath(new URL("../main.ts", import.meta.url));

/** Some planted bugs have to show in one episode. */
const ONLY = process.env["PATINA_YEAR_ONLY"] ?? "";

test(
  "a short year breaks no promise",
  { ...needsRealNetwork("haproxy", ...S3_PROGRAMS), timeout: 600_000 },
  async () => {
    const { status, stdout, stderr } = await runCommand(process.execPath, [MAIN, "year", "--short", "--only", ONLY]);
    const verdict = stdout
      .slice(stdout.search(/FAILED|seed 1:/))
      .replaceAll("\n", " ")
      .trim();
    expect(verdict, `${verdict}\n${stdout}${stderr}`).toBe("seed 1: ok");
    const tried =
      ONLY === ""
        ? /[1-9]\d* tries of revoked credentials, [1-9]\d* alarms of status, [1-9]\d* hurt apps/
        : /acknowledged/;
    expect(stdout).toMatch(tried);
    expect(status).toBe(0);
  },
);

test("an unknown operation is refused with the usage", async () => {
  const { status, stderr } = await runCommand(process.execPath, [MAIN, "year", "--only", "holiday"]);
  expect(stderr).toMatch(/there is no operation holiday[^]*usage: npm run scenarios -- year/);
  expect(status).toBe(2);
});
