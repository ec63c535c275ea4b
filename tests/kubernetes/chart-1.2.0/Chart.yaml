apiVersion: v2
name: postoffice
description: Stores messages safely and delivers them to their targets
version: 1.2.0
appVersion: 1.2.0
