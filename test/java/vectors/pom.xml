<?xml version="1.0" encoding="UTF-8"?>
<!-- Fetches what WriteVectors.java needs: the jars named by test/protocol/schema/pom.xml into target/jars, and the JSON library
     that the messages' converters use into target/json. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>dohle.test</groupId>
    <artifactId>schema</artifactId>
    <version>1</version>
    <relativePath>../../protocol/schema/pom.xml</relativePath>
  </parent>
  <artifactId>vectors</artifactId>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>com.fasterxml.jackson.core</groupId><artifactId>jackson-databind</artifactId><version>2.23.1</version></dependency>
  </dependencies>
  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.11.0</version>
        <executions>
          <execution>
            <id>json</id>
            <phase>generate-resources</phase>
            <goals><goal>copy-dependencies</goal></goals>
            <configuration><outputDirectory>${project.build.directory}/json</outputDirectory></configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
