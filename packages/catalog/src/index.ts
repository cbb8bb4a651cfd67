/** All machines of all apps in memory, for tools that ask for everything at once: Prometheus, and the clients of Consul. */
export { Catalog, type CatalogLine, defaultCatalogLimits } from "./catalog.js";
export { metaOf, tagsOf } from "./labels.js";
export { scalarsOf } from "./labels.js";
