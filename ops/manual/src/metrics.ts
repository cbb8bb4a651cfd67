/** The page of metrics, with the texts that agents give to Prometheus. */
import { agentsOf, code, page, table } from "./markdown.js";
import { type Offers, tiersWith } from "./offers.js";

export function metricsPage(offers: Offers): string {
  const byName = new Map([...offers.regional.metrics, ...offers.global.metrics].map((metric) => [metric.name, metric]));
  const rows = [...byName.values()]
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, type, help }) => {
      const tiers = tiersWith(offers, ({ metrics }) => metrics.some((metric) => metric.name === name));
      return [code(name), type, agentsOf(tiers), help];
    });
  return page("Metrics", "the metrics' help texts", [
    "Every agent serves these at `/metrics`, to callers with the right `discover`. The words after “by” are a metric's labels. The " +
      "metrics of checkpoints need a store, and those of certificates and keys need TLS. " +
      "[Prometheus and Grafana](../integrate/prometheus.md#scraping-patina) sets up scraping, alerts and the dashboard.",
    table(["metric", "type", "agents", "meaning"], rows),
  ]);
}
