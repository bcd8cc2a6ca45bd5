/** Reads the package's exports with the compiler's API. */
import { join, relative } from "node:path";
import * as ast from "typescript/ast";
import { API, type Checker, type Project, type Symbol as TsSymbol } from "typescript/sync";
import { ROOT, textOf } from "../../../tidy/sources.js";
import { isOurs, Signatures } from "./signatures.js";
import { commentOf, declarationOf, isCallable, isPublic, nameOf, summaryOf, targetOf } from "./syntax.js";

export interface Item {
  readonly name: string;
  readonly signature: string;
  /** The first sentence of the doc comment, and the default. */
  readonly summary: string;
  readonly isCallable: boolean;
}

export interface Member extends Item {
  /** The type that declares it. */
  readonly owner: string;
}

export interface Entry extends Item {
  /** The source file, from the root. */
  readonly path: string;
  /** The specifiers that export it. */
  readonly modules: readonly string[];
  /** The types that it extends. A base that is not exported is replaced by its own bases. */
  readonly bases: readonly string[];
  /** Includes the inherited members. */
  readonly members: readonly Member[];
}

const pathOf = (node: ast.Node): string => relative(ROOT, node.getSourceFile().fileName).replaceAll("\\", "/");

interface Export {
  readonly modules: string[];
  /** A class that is exported only as a type has neither a constructor nor static members. */
  readonly isValue: boolean;
}

function exportsOf({ checker, program }: Project): Map<TsSymbol, Export> {
  const manifest: { exports: Record<string, { default?: string }> } = JSON.parse(textOf("package.json"));
  const found = new Map<TsSymbol, Export>();
  for (const [subpath, { default: built }] of Object.entries(manifest.exports)) {
    if (built === undefined) continue;
    const file = program.getSourceFile(join(ROOT, built.replace(/build\/app\/(.*)\.js$/, "$1.ts")));
    const module = file && checker.getSymbolAtLocation(file);
    const namespace = module && checker.getTypeOfSymbol(module);
    if (!module || !namespace) throw new Error(`src/tsconfig.json lacks the source of ${built}`);
    const values = checker.getPropertiesOfType(namespace).map(({ name }) => name);
    for (const symbol of checker.getExportsOfModule(module)) {
      const target = targetOf(checker, symbol);
      const known: Export = found.get(target) ?? {
        modules: [],
        isValue: values.includes(symbol.name),
      };
      if (symbol.name !== "default") known.modules.push(subpath.replace(".", "rutile"));
      found.set(target, known);
    }
  }
  return found;
}

const hasMembers = (node: ast.Node): node is ast.ClassDeclaration | ast.InterfaceDeclaration =>
  ast.isClassDeclaration(node) || ast.isInterfaceDeclaration(node);

/** Returns the public members of a class, an interface or a union of objects. */
function membersOf(checker: Checker, symbol: TsSymbol, node: ast.Node, isValue: boolean): ast.Node[] {
  if (!hasMembers(node) && symbol.name !== "Change") return [];
  // Programs catch errors, and need not construct them.
  const isError = symbol.name.endsWith("Error");
  const constructors =
    hasMembers(node) && isValue && !isError ? [...node.members].filter(ast.isConstructorDeclaration) : [];
  const properties = checker.getPropertiesOfType(checker.getDeclaredTypeOfSymbol(symbol));
  // As in the source; but the inherited methods of a class, such as get() and put(), are its main ones.
  const isLate = (member: ast.Node) => Number((member.parent === node) === ast.isClassDeclaration(node));
  const inOrder = (a: ast.Node, b: ast.Node): number =>
    isLate(a) - isLate(b) || pathOf(a).localeCompare(pathOf(b), "en") || a.pos - b.pos;
  return [
    ...constructors,
    ...properties
      .filter(({ name }) => !(isError && name === "name"))
      .flatMap((property) => declarationOf(property) ?? [])
      .sort(inOrder),
  ].filter((member) => isOurs(member) && isPublic(member) && !/^#|^\[(?!Symbol\.\w+\])/.test(nameOf(member)));
}

function ownerOf(member: ast.Node): string {
  return ast.isSourceFile(member.parent) ? nameOf(member) : ownerOf(member.parent);
}

function entriesOf(project: Project): Entry[] {
  const { checker } = project;
  const symbols = exportsOf(project);
  const signatures = new Signatures(checker, (symbol) => symbols.has(symbol));
  const itemOf = (node: ast.Node): Item => ({
    name: nameOf(node),
    signature: hasMembers(node) ? nameOf(node) : signatures.of(node),
    summary: summaryOf(commentOf(node)),
    isCallable: isCallable(node),
  });
  const basesOf = (node: ast.Node): string[] => {
    if (!hasMembers(node)) return [];
    const clause = node.heritageClauses?.find(({ token }) => token === ast.SyntaxKind.ExtendsKeyword);
    return [...(clause?.types ?? [])].flatMap((type) => {
      const found = checker.getSymbolAtLocation(ast.isTypeReferenceNode(type) ? type.typeName : type.expression);
      const base = found && targetOf(checker, found);
      const declared = declarationOf(base);
      if (!base || !declared || ast.isTypeAliasDeclaration(declared)) return [];
      return isOurs(declared) && !symbols.has(base) ? basesOf(declared) : base.name;
    });
  };
  return [...symbols].map(([symbol, { isValue, modules }]) => {
    const node = declarationOf(symbol);
    if (!node) throw new Error(`${symbol.name} has no declaration`);
    const members = membersOf(checker, symbol, node, isValue).map((each) => ({
      ...itemOf(each),
      owner: ownerOf(each),
    }));
    return { ...itemOf(node), path: pathOf(node), modules, bases: basesOf(node), members };
  });
}

export function readEntries(): Entry[] {
  const api = new API({ cwd: ROOT });
  try {
    const [project] = api.createSnapshot({ openProjects: [join(ROOT, "src/tsconfig.json")] }).getProjects();
    if (!project) throw new Error("src/tsconfig.json does not load");
    return entriesOf(project);
  } finally {
    api.close();
  }
}
