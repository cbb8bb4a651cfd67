/** The manual leaves out no finding and no alert. */
import { KINDS } from "@patina/health";
import { manualText } from "@patina/testkit";
import { expect, test } from "vitest";
import { alertsPage, readAlertRules } from "./alerts.ts";
import { findingsPage } from "./findings.ts";

test("every finding is listed once, with its severity", () => {
  const wanted = Object.entries(KINDS).map(([name, [severity]]) => `\`${name}\` | ${severity}`);
  expect(
    findingsPage()
      .match(/(?<=^\| )`[a-z-]+` \| \w+/gm)
      ?.toSorted(),
  ).toEqual(wanted.toSorted());
});

test("every alert is listed once, without Prometheus's templates", () => {
  const page = alertsPage();
  const wanted = readAlertRules().map(({ alert }) => alert);
  expect(page.match(/(?<=^### ).*/gm)?.toSorted()).toEqual(wanted.toSorted());
  expect(page).not.toContain("{{");
});

test("the page on monitoring names exactly the alerts that page", () => {
  const paging = readAlertRules().filter(({ labels }) => labels.severity === "page");
  const named = manualText("operate/monitoring#What should page you").match(/Patina[A-Z]\w+/g);
  expect(new Set(named)).toEqual(new Set(paging.map(({ alert }) => alert)));
});
