/** The face for open(), which must not load what only the command line needs. */
export { type EmbeddedNode, embeddedConfig, embeddedDir, startEmbedded } from "./embedded.js";
