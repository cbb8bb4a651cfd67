/** The page of metrics, with the texts that agents give to Prometheus. */
import { agentsOf, code, page, table } from "./markdown.ts";
import { type Offers, tiersWith } from "./offers.ts";

export function metricsPage(offers: Offers): string {
  const byName = new Map([...offers.regional.metrics, ...offers.global.metrics].map((metric) => [metric.name, metric]));
  const rows = [...byName.values()]
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, type, help }) => {
      const tiers = tiersWith(offers, ({ metrics }) => metrics.some((metric) => metric.name === name));
      return [code(name), type, agentsOf(tiers), help];
    });
  return page("Metrics", "the metrics' help texts", [
    "Use this page to look up the Prometheus metrics that agents serve at `/metrics`. A scraper needs the " +
      "`discover` permission. To set up scraping, alerts and a Grafana dashboard, see " +
      "[Monitoring](../operate/monitoring.md#prometheus-and-grafana).",
    "In a metric's description, the words after “by” name its labels. For example, “by code” means that the " +
      "metric has a `code` label. An agent reports checkpoint metrics only if it has an object store, and " +
      "certificate and key metrics only if it uses TLS.",
    table(["Metric", "Type", "Agents", "Meaning"], rows),
  ]);
}
