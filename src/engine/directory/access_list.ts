/** Reads the POSIX access list of a file on Linux, which Node does not offer. */
import { constants } from "node:os";
import { getSystemErrorName } from "node:util";
import { KIB } from "../../base/index.js";
import { LIBC_NAME, loadKoffi, loadLibrary } from "../koffi.js";

/** Linux's limit for the value of an extended attribute. */
const VALUE_BYTES_MAX = 64 * KIB;

let getxattr: ((path: string, name: string, value: Buffer, size: number) => number) | undefined;

/** Returns the list in the kernel's format, if the file has one. Throws if it cannot tell, as without koffi. */
export function accessListOf(path: string): Buffer | undefined {
  getxattr ??= loadLibrary(LIBC_NAME).func("getxattr", "long", ["const char *", "const char *", "void *", "size_t"]);
  const [koffi, value] = [loadKoffi(), Buffer.alloc(VALUE_BYTES_MAX)];
  const length = getxattr(path, "system.posix_acl_access", value, value.length);
  if (length >= 0) return value.subarray(0, length);
  const errno = koffi.errno();
  if (errno === constants.errno.ENODATA || errno === constants.errno.ENOTSUP) return undefined;
  throw new Error(`${getSystemErrorName(-errno)}: getxattr '${path}'`);
}
