/** The direct call (direct.ts) that commits a group of transactions, one after the other. */
import { MalformedWire } from "../../format/pb/index.js";
import { numberOf, type Part, packParts, partOf, partsOf, required } from "./parts.js";

export const GROUP_MEMBERS_MAX = 32;
export const GROUP_VERSIONS_MAX = 1024;

/** What a member writes to one key. */
export interface GroupVersion {
  /** Of a mutation of the carrier. */
  readonly index: number;
  /** If missing, the key is deleted. */
  readonly value: Part;
  /** 0n: never. */
  readonly expiresTs: bigint;
}

export interface GroupWrite {
  /**
   * The request of DIRECT.checkedWrite for the *carrier*: a transaction that has the locks, the keys and the reads of
   * all members, and changes nothing itself.
   */
  readonly carrier: Uint8Array;
  readonly members: readonly (readonly GroupVersion[])[];
}

const FIELDS = 3;

export function packGroupWrite({ carrier, members }: GroupWrite): Uint8Array {
  const partsOfVersion = ({ expiresTs, index, value }: GroupVersion): Part[] => [
    partOf(BigInt(index)),
    value,
    partOf(expiresTs || undefined),
  ];
  return packParts([carrier, ...members.map((versions) => packParts(versions.flatMap(partsOfVersion)))]);
}

export function groupWriteOf(bytes: Uint8Array): GroupWrite {
  const [carrier, ...given] = required(partsOf(bytes));
  if (given.length > GROUP_MEMBERS_MAX) throw new MalformedWire(`a group has more than ${GROUP_MEMBERS_MAX} members`);
  let count = 0;
  const members = given.map((member) => {
    const [parts, versions] = [required(partsOf(required(member))), [] as GroupVersion[]];
    for (let at = 0; at < parts.length; at += FIELDS) {
      if (++count > GROUP_VERSIONS_MAX) throw new MalformedWire(`a group has more than ${GROUP_VERSIONS_MAX} writes`);
      const index = Number(required(numberOf(parts[at])));
      versions.push({ index, value: parts[at + 1], expiresTs: numberOf(parts[at + 2]) ?? 0n });
    }
    return versions;
  });
  return { carrier: required(carrier), members };
}
