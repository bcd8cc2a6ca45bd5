/** Reads the package's exports, and the types that they mention, with the compiler's API. */
import { join, relative } from "node:path";
import * as ast from "typescript/ast";
import { API, type Checker, type Project, SymbolFlags, type Symbol as TsSymbol } from "typescript/sync";
import { ROOT, textOf } from "../../../tidy/sources.js";
import { commentOf, genericNameOf, isPublic, nameOf, signatureOf, typeNodesOf } from "./syntax.js";

export interface Item {
  readonly name: string;
  readonly signature: string;
  readonly comment: string;
}

export interface Member extends Item {
  /** The type that declares it. */
  readonly owner: string;
}

export interface Entry extends Item {
  /** The source file, from the root. */
  readonly path: string;
  /** The specifiers that export it; none if signatures only mention it. */
  readonly modules: readonly string[];
  /** Whether it is a class that programs cannot import as a value. */
  readonly isTypeOnly: boolean;
  readonly members: readonly Member[];
  /** The names of the types in its signatures. */
  readonly mentions: readonly string[];
}

/** Types that are not exported get an entry if they are declared here. The rest are PD's and the protocol's. */
const DESCRIBED = /^src\/(client\/(?!rpc\/)|open\/|testing\/)/;
/** These get none: they repeat a public type, or only a simulator needs them. */
const INTERNAL = ["ClusterControls", "IdMethods", "KeyMode"];

const pathOf = (node: ast.Node): string => relative(ROOT, node.getSourceFile().fileName).replaceAll("\\", "/");
const isOurs = (node: ast.Node): boolean => pathOf(node).startsWith("src/");

/** Leaves out setters, and the implementation of overloads. */
function declarationsOf(symbol: TsSymbol | undefined): ast.Node[] {
  const nodes = symbol?.declarations.flatMap((handle) => handle.resolve() ?? []) ?? [];
  const isHidden = (node: ast.Node): boolean =>
    ast.isSetAccessorDeclaration(node) || (ast.isMethodDeclaration(node) && node.body !== undefined);
  return nodes.length > 1 ? nodes.filter((node) => !isHidden(node)) : nodes;
}

const targetOf = (checker: Checker, symbol: TsSymbol): TsSymbol =>
  symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;

interface Export {
  readonly modules: string[];
  /** A class that is exported only as a type has neither a constructor nor static members. */
  readonly isValue: boolean;
  isDefault?: boolean;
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
      if (symbol.name === "default") known.isDefault = true;
      else known.modules.push(subpath.replace(".", "rutile"));
      found.set(target, known);
    }
  }
  return found;
}

const hasMembers = (node: ast.Node): node is ast.ClassDeclaration | ast.InterfaceDeclaration =>
  ast.isClassDeclaration(node) || ast.isInterfaceDeclaration(node);

const isStatic = (node: ast.Node): boolean => node.getText().startsWith("static ");

/** Returns the public members of a type, inherited ones too. Of an alias, those whose comments its line omits. */
function membersOf(checker: Checker, symbol: TsSymbol, node: ast.Node, isValue: boolean): ast.Node[] {
  if (!hasMembers(node)) return typeNodesOf(node).filter(ast.isPropertySignatureDeclaration).filter(commentOf);
  // Programs catch errors, and need not construct them.
  const isError = symbol.name.endsWith("Error");
  const ofClass = [...node.members].filter((member) => ast.isConstructorDeclaration(member) || isStatic(member));
  const properties = checker.getPropertiesOfType(checker.getDeclaredTypeOfSymbol(symbol));
  // As in the source; but the inherited methods of a class, such as get() and put(), are its main ones.
  const isLate = (member: ast.Node) => Number((member.parent === node) === ast.isClassDeclaration(node));
  const inOrder = (a: ast.Node, b: ast.Node): number =>
    isLate(a) - isLate(b) || pathOf(a).localeCompare(pathOf(b), "en") || a.pos - b.pos;
  return [
    ...(isValue && !isError ? ofClass : []),
    ...properties
      .filter(({ name }) => !(isError && name === "name"))
      .flatMap(declarationsOf)
      .sort(inOrder),
  ].filter((member) => isOurs(member) && isPublic(member) && !/^#|^\[(?!Symbol\.\w+\])/.test(nameOf(member)));
}

function memberOf(checker: Checker, holder: TsSymbol, node: ast.Node): Member {
  // `Partial` makes members optional that are not declared so.
  const property = checker.getPropertyOfType(checker.getDeclaredTypeOfSymbol(holder), nameOf(node));
  const isOptional = Boolean(property && property.flags & SymbolFlags.Optional);
  let owner = node;
  while (!ast.isSourceFile(owner.parent)) owner = owner.parent;
  const inner = typeNodesOf(node).filter(ast.isPropertySignatureDeclaration).filter(commentOf);
  return {
    name: nameOf(node),
    owner: nameOf(owner),
    signature: (isStatic(node) ? `${nameOf(owner)}.` : "") + signatureOf(checker, node, isOptional),
    comment: [commentOf(node), ...inner.map((each) => `\`${nameOf(each)}\`: ${commentOf(each)}`)].join(" ").trim(),
  };
}

function entriesOf(project: Project): Entry[] {
  const { checker } = project;
  const symbols = exportsOf(project);
  const symbolAt = (name: ast.Node): TsSymbol[] => {
    const symbol = checker.getSymbolAtLocation(name);
    return symbol && !(symbol.flags & SymbolFlags.TypeParameter) ? [targetOf(checker, symbol)] : [];
  };
  /** Skips the bases that users cannot name, as their members are listed anyway. */
  const basesOf = (node: ast.Node): string[] => {
    if (!hasMembers(node)) return [];
    const clause = node.heritageClauses?.find(({ token }) => token === ast.SyntaxKind.ExtendsKeyword);
    return [...(clause?.types ?? [])].flatMap((type) => {
      const [base] = symbolAt(ast.isTypeReferenceNode(type) ? type.typeName : type.expression);
      if (!base || base.flags & SymbolFlags.TypeAlias) return [];
      const hidden = symbols.get(base)?.modules.length ? undefined : declarationsOf(base).find(isOurs);
      return hidden ? basesOf(hidden) : type.getText().replace(/\s+/g, " ");
    });
  };
  const headOf = (node: ast.Node): string => {
    if (!hasMembers(node)) return signatureOf(checker, node);
    const bases = basesOf(node).join(", ");
    const kind = ast.isClassDeclaration(node) ? "class" : "interface";
    return `${kind} ${genericNameOf(node)}${bases ? ` extends ${bases}` : ""}`;
  };

  const entries: Entry[] = [];
  // The map grows by the types that are mentioned.
  for (const [symbol, { isDefault, isValue, modules }] of symbols) {
    const [node, ...more] = declarationsOf(symbol);
    if (!node || more.length > 0) throw new Error(`${symbol.name} must have one declaration`);
    const members = membersOf(checker, symbol, node, isValue);
    const mentioned = [node, ...members]
      .flatMap(typeNodesOf)
      .filter(ast.isTypeReferenceNode)
      .flatMap(({ typeName }) => symbolAt(typeName))
      .filter(({ name }) => !INTERNAL.includes(name))
      .filter((type) => symbols.has(type) || declarationsOf(type).some((at) => DESCRIBED.test(pathOf(at))));
    for (const type of mentioned) if (!symbols.has(type)) symbols.set(type, { modules: [], isValue: false });
    entries.push({
      name: symbol.name,
      path: pathOf(node),
      modules,
      isTypeOnly: ast.isClassDeclaration(node) && !isValue,
      signature: headOf(node),
      comment: commentOf(node) + (isDefault ? " It is also the default export." : ""),
      members: members.map((member) => memberOf(checker, symbol, member)),
      mentions: mentioned.map(({ name }) => name),
    });
  }
  return entries;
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
