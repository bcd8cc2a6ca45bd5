/** For `node --import`: the process runs as if the optional package koffi were not installed. */
import { Module } from "node:module";

const original = Module.prototype.require;
Module.prototype.require = function (this: Module, id: string): unknown {
  if (id === "koffi") throw new Error("Cannot find module 'koffi'");
  return original.call(this, id);
} as typeof original;
