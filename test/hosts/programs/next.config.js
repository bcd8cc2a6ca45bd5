// Next.js takes this file before the manual's. It adds three workers, and turns off the search for updates.
module.exports = async () => ({
  ...(await import("./next.config.mjs")).default,
  experimental: { cpus: 3, staticGenerationMinPagesPerWorker: 1, agentUpgrade: false },
});
