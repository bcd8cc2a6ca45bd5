import * as rutile from "rutile";
import * as client from "rutile/client";
import * as keyv from "rutile/keyv";
import * as level from "rutile/level";
import * as testing from "rutile/testing";
import { expect, test, vi } from "vitest";
import cases from "./cases.cjs";

cases({ test, expect, timers: vi, rutile, client, level, keyv, testing });
