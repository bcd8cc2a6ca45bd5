/** Loaded into a server that runs with --expose-gc: prints the bytes of its live heap at SIGUSR2. */
process.on("SIGUSR2", () => {
  globalThis.gc?.();
  console.log(`live heap ${process.memoryUsage().heapUsed}`);
});
