/** What SIGSTOP and SIGCONT do, for Windows, which has neither. */
import { errorMessage, TikvError } from "../../base/index.js";
import { loadLibrary } from "../../engine/index.js";

const PROCESS_SUSPEND_RESUME = 0x800;
const HANDLE = "uintptr_t";

/** Suspends or resumes all threads of a process. Windows counts the calls. Throws RUTILE:Start:Child. */
export function setSuspended(pid: number, isSuspended: boolean): void {
  try {
    const kernel = loadLibrary("kernel32.dll");
    const open = kernel.func("OpenProcess", HANDLE, ["uint32_t", "int", "uint32_t"]);
    const name = isSuspended ? "NtSuspendProcess" : "NtResumeProcess";
    const handle: number = open(PROCESS_SUSPEND_RESUME, 0, pid);
    // It takes one argument. Wine reads six for any system call, and would read past the end of koffi's stack.
    const call = loadLibrary("ntdll.dll").func(name, "uint32_t", Array(6).fill(HANDLE));
    const status: number = call(handle, 0, 0, 0, 0, 0);
    kernel.func("CloseHandle", "int", [HANDLE])(handle);
    if (status !== 0) throw new Error(`${name} returned 0x${status.toString(16)}`);
  } catch (cause) {
    const text = `cannot pause or resume process ${pid} through the package koffi: ${errorMessage(cause)}`;
    throw new TikvError("RUTILE:Start:Child", text, { cause });
  }
}
