<?xml version="1.0" encoding="UTF-8"?>
<!-- Names the client that Feed.java runs with. Maven only fetches it; Java runs the source file. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>rutile</groupId>
  <artifactId>rutile-interop</artifactId>
  <version>0</version>
  <packaging>pom</packaging>
  <dependencies>
    <!-- Flink CDC uses this release. Later ones have no CDCClient. -->
    <dependency>
      <groupId>org.tikv</groupId>
      <artifactId>tikv-client-java</artifactId>
      <version>3.2.0</version>
    </dependency>
    <!-- The client leaves its logger to the program. This one prints nothing. -->
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-nop</artifactId>
      <version>1.7.36</version>
    </dependency>
  </dependencies>
</project>
